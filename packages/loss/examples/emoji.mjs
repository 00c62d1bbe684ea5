// Trains a small convolutional network with Circle loss, and measures retrieval on classes that it has never seen.
// A class is one emoji, and its images are the drawings of four vendors.
//
// In a clone of Circlet, run: node packages/loss/examples/emoji.mjs
// Elsewhere, copy this file, and first install the packed loss and the packages that it imports:
//   npm install circlet-loss-*.tgz @tensorflow/tfjs sharp @iconify-json/{noto,twemoji,emojione,fluent-emoji-flat}
//
// The emoji are by Google (Apache-2.0), Twitter (CC-BY-4.0), Emoji One (CC-BY-4.0) and Microsoft (MIT).
import { createRequire } from 'node:module';
import { circleLoss, layersLoss, pkSampler } from '@circlet/loss';
import * as tf from '@tensorflow/tfjs';
import sharp from 'sharp';

const VENDORS = ['noto', 'twemoji', 'emojione', 'fluent-emoji-flat'];
const SIDE = 16; // The images are this small because the cpu backend computes in plain JavaScript.
const EPOCHS = Number(process.argv[2] ?? 5);

tf.enableProdMode(); // This hides the advice to install a native backend.
await tf.setBackend('cpu');
speedUpFilterGradient();

// Every second class is held out, so no test image and no test class is seen in training.
const require = createRequire(import.meta.url);
const iconSets = VENDORS.map((vendor) => require(`@iconify-json/${vendor}/icons.json`));
const names = Object.keys(iconSets[0].icons)
  .filter((name) => iconSets.every((set) => name in set.icons) && !name.includes('skin-tone'))
  .sort();
const train = await loadImages(names.filter((_, index) => index % 2 === 0));
const test = await loadImages(names.filter((_, index) => index % 2 === 1));
console.log(`${train.labels.length} training images, and ${test.labels.length} test images of other classes`);

const convolution = (seed, options) =>
  tf.layers.conv2d({ kernelInitializer: tf.initializers.heNormal({ seed }), ...options });
const model = tf.sequential({
  layers: [
    convolution(1, { inputShape: [SIDE, SIDE, 3], filters: 16, kernelSize: 4, strides: 2, activation: 'relu' }),
    convolution(2, { filters: 32, kernelSize: 3, strides: 2, activation: 'relu' }),
    convolution(3, { filters: 64, kernelSize: 3 }),
    tf.layers.flatten(), // The output is an embedding of 64 dimensions.
  ],
});
model.compile({ optimizer: tf.train.adam(0.003), loss: layersLoss(circleLoss({ gamma: 80, margin: 0.4 })) });

// Each batch has 16 classes with 4 images each, so every image has positives and negatives.
const sampler = pkSampler(train.labels, { P: 16, K: 4, seed: 1 });
const batches = tf.data.generator(function* () {
  for (const indices of sampler) {
    const labels = indices.map((index) => train.labels[index]);
    yield tf.tidy(() => ({ xs: tf.gather(train.images, indices), ys: tf.tensor1d(labels, 'int32') }));
  }
});

console.log(`Recall@1 on unseen classes before training: ${recallAt1(test)}`);
const onEpochEnd = (epoch, { loss }) => console.log(`epoch ${epoch + 1}: loss ${loss.toFixed(1)}`);
await model.fitDataset(batches, { epochs: EPOCHS, verbose: 0, callbacks: { onEpochEnd } });
console.log(`Recall@1 on unseen classes after training: ${recallAt1(test)}`);

/** Returns the share of images whose most similar other image shows the same emoji. */
function recallAt1({ images, labels }) {
  const unitVectors = tf.tidy(() => {
    const embeddings = model.predict(images);
    return embeddings.div(embeddings.norm('euclidean', 1, true)).arraySync();
  });
  const nearest = unitVectors.map((query) => {
    const cosines = unitVectors.map((other) => (other === query ? -Infinity : dot(query, other)));
    return cosines.indexOf(Math.max(...cosines));
  });
  const numRight = nearest.filter((other, index) => labels[other] === labels[index]).length;
  return `${((100 * numRight) / labels.length).toFixed(1)}%`;
}

function dot(a, b) {
  let sum = 0;
  for (let index = 0; index < a.length; index++) sum += a[index] * b[index];
  return sum;
}

/** Draws each vendor's image of each emoji. It returns the images [N, SIDE, SIDE, 3], in which white is 0, and their labels. */
async function loadImages(classNames) {
  const drawings = await Promise.all(classNames.flatMap((name) => iconSets.map((set) => draw(set, name))));
  const pixels = Float32Array.from(Buffer.concat(drawings), (value) => 1 - value / 255);
  return {
    images: tf.tensor4d(pixels, [drawings.length, SIDE, SIDE, 3]),
    labels: classNames.flatMap((_, label) => iconSets.map(() => label)),
  };
}

function draw(set, name) {
  const { body, left = 0, top = 0, width = 16, height = 16 } = { ...set, ...set.icons[name] };
  const svg =
    `<svg xmlns="http://www.w3.org/2000/svg" xmlns:xlink="http://www.w3.org/1999/xlink" ` +
    `width="${SIDE}" height="${SIDE}" viewBox="${left} ${top} ${width} ${height}">${body}</svg>`;
  return sharp(Buffer.from(svg)).flatten({ background: 'white' }).raw().toBuffer();
}

/**
 * The cpu backend's gradient for a convolution's filters is some 30 times slower than its convolution. That gradient is
 * itself a convolution, of the input with the output's gradient, so this computes it as one. WebGL needs no such help.
 */
function speedUpFilterGradient() {
  const kernelFunc = ({ inputs: { x, dy }, attrs: { filterShape, strides, pad } }) =>
    tf.tidy(() => {
      const { top, bottom, left, right } = tf.backend_util.computeConv2DInfo(
        x.shape,
        filterShape,
        strides,
        1,
        pad,
      ).padInfo;
      const padded =
        pad === 'valid'
          ? x
          : x.pad([
              [0, 0],
              [top, bottom],
              [left, right],
              [0, 0],
            ]);
      // The batch takes the place of the channels, and the stride becomes the dilation.
      const sums = tf.conv2d(padded.transpose([3, 1, 2, 0]), dy.transpose([1, 2, 0, 3]), 1, 'valid', 'NHWC', strides);
      return sums.transpose([1, 2, 0, 3]).slice(0, filterShape);
    });
  tf.unregisterKernel(tf.Conv2DBackpropFilter, 'cpu');
  tf.registerKernel({ kernelName: tf.Conv2DBackpropFilter, backendName: 'cpu', kernelFunc });
}
