// Starts TensorFlow, opens NVRTC by name as cuDNN does, and prints its version.
import { startRuntime } from '@circlet/tensorflow';
import koffi from 'koffi';

startRuntime({});
const [major, minor] = [new Int32Array(1), new Int32Array(1)];
koffi.load('libnvrtc.so.12').func('nvrtcVersion', 'int', ['void *', 'void *'])(major, minor);
process.stdout.write(JSON.stringify([major[0], minor[0]]));
