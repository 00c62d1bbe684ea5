// Test files share a process. Each starts on the cpu backend, whichever an earlier file has loaded or chosen.
import * as tf from '@tensorflow/tfjs';

await tf.setBackend('cpu');
