import type { Network } from '@circlet/backbone';
import { batchOf } from '@circlet/testing/images';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { cluster } from './support/cluster.ts';
import { tinyNetwork } from './support/tiny-network.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

const plain = tinyNetwork();
/** The sum of six slopes of 0.25. */
const penalised: Network = {
  ...plain,
  forward: (images, context) => ({
    ...plain.forward(images, context),
    penalty: tf.sum(context.parameters['prelu1.weight'] as tf.Tensor),
  }),
};

it.each([
  [3, 4, false],
  [1, 1, false],
  [2, 4, true],
])(
  'a network’s own loss counts once with %i workers and %i shards, kept: %s',
  async (numWorkers, numMicroBatches, kept) => {
    const optimizer = { kind: 'sgd', learningRate: 0.01 };
    const recipe = tinyRecipe({ losses: [LOSSES.contrastive], optimizer, 'batch.keepActivations': kept });
    const stepOf = async (network: Network) => {
      await using workers = cluster({ recipe, network, numWorkers, numMicroBatches });
      const [{ loss, learningRate } = expect.unreachable()] = await workers.step(batchOf({ size: 16, numClasses: 4 }));
      const [state] = await workers.snapshots();
      return { loss, slopeInRates: (state?.tensors.get('prelu1.weight')?.values[0] ?? NaN) / learningRate };
    };
    const [without, withIt] = [await stepOf(plain), await stepOf(penalised)];
    expect(withIt.loss - without.loss).toBeCloseTo(1.5, 4);
    expect(withIt.slopeInRates - without.slopeInRates).toBeCloseTo(-1, 3);
  },
);
