// Circle loss in plain TensorFlow.js, without the rest of Circlet. Run it with: node examples/loss-alone.mjs
import { circleLoss, layersLoss, layersTargets } from '@circlet/loss';
import * as tf from '@tensorflow/tfjs';

// There are four classes of noisy points, with one label for each sample.
const labels = Array.from({ length: 64 }, (_, index) => index % 4);
const points = tf.oneHot(labels, 8).add(tf.randomNormal([64, 8], 0, 0.25, 'float32', 1));

const kernelInitializer = tf.initializers.glorotUniform({ seed: 1 });
const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [8], units: 4, kernelInitializer })] });
model.compile({ optimizer: tf.train.adam(0.05), loss: layersLoss(circleLoss({ gamma: 32, margin: 0.25 })) });

const { history } = await model.fit(points, layersTargets(model, labels), { epochs: 20, shuffle: false, verbose: 0 });
console.log(`loss ${history.loss[0].toFixed(3)} → ${history.loss.at(-1).toFixed(3)}`);
