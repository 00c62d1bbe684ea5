// A tfjs layers model as a backbone. Select it with `model: { backbone: layers-cnn }`.
import * as tf from '@tensorflow/tfjs';
import { defineBackbone, fromLayersModel } from 'circlet';

const { layers } = tf;
const chain = (x, ...steps) => steps.reduce((value, layer) => layer.apply(value), x);

export default defineBackbone({
  name: 'layers-cnn',
  options: { filters: 16 },
  build({ inputShape, embeddingDimension, options: { filters } }) {
    const images = tf.input({ shape: inputShape });
    const stem = chain(
      images,
      layers.conv2d({ filters, kernelSize: 3, strides: 2, padding: 'same', useBias: false }),
      layers.batchNormalization({ momentum: 0.9 }),
      layers.reLU(),
    );
    const block = chain(stem, layers.separableConv2d({ filters, kernelSize: 3, padding: 'same', activation: 'relu' }));
    const embeddings = chain(
      layers.add().apply([stem, block]),
      layers.globalAveragePooling2d({}),
      layers.dropout({ rate: 0.1 }),
      layers.dense({ units: embeddingDimension }),
    );
    return fromLayersModel(tf.model({ inputs: images, outputs: embeddings }));
  },
});
