import * as tf from '@tensorflow/tfjs';
import { describe, expect, it } from 'vitest';
import { arcFaceLoss, classCircleLoss, cosineHead, layersLoss, layersTargets, recallAt1 } from '../src/index.ts';
import { recordWarnings } from './support/warnings.ts';

const warnings = recordWarnings();
const labels = Array.from({ length: 96 }, (_, index) => index % 16);

/** Draws 16 new classes. A class is a point in 6 of the 16 inputs, and the other inputs are stronger noise. */
function samples(seed: number): tf.Tensor {
  const centers = tf.randomNormal([16, 6], 0, 1, 'float32', seed).gather(labels);
  const signal = centers.add(tf.randomNormal([96, 6], 0, 0.1, 'float32', seed + 1));
  return tf.concat([signal, tf.randomNormal([96, 10], 0, 1.5, 'float32', seed + 2)], 1);
}

describe.each([classCircleLoss(), arcFaceLoss()].map((loss) => [loss.name, loss] as const))('%s', (_name, loss) => {
  it.each([1, 2, 3])('learns with fit to tell unseen classes apart, unless the rate is 0: seed %i', async (seed) => {
    const recallAfter = async (rate: number, epochs: number) => {
      const kernelInitializer = tf.initializers.glorotNormal({ seed });
      const embedder = tf.sequential({ layers: [tf.layers.dense({ inputShape: [16], units: 8, kernelInitializer })] });
      const model = tf.sequential({ layers: [embedder, cosineHead(tf, { numClasses: 16, seed })] });
      model.compile({ optimizer: tf.train.adam(rate), loss: layersLoss(loss) });
      const options = { epochs, batchSize: labels.length, shuffle: false, verbose: 0 } as const;
      await model.fit(samples(10 * seed), layersTargets(model, labels), options);
      return recallAt1(embedder.predict(samples(10 * seed + 5)) as tf.Tensor, labels);
    };
    const [control, trained] = [await recallAfter(0, 2), await recallAfter(0.05, 60)];
    expect(control).toBeLessThan(0.4);
    expect(trained).toBeGreaterThan(0.8);
    expect(warnings).toEqual([]);
  });
});
