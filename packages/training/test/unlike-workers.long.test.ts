import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { batchOf, shardsOf } from '@circlet/testing/images';
import { expect, it, onTestFinished } from 'vitest';
import { cluster } from './support/cluster.ts';
import { tinyRecipe } from './support/tiny-recipe.ts';

/** The network is wide enough that TensorFlow divides the sums of its gradient norm among threads. Every step is clipped. */
const RECIPE = `
name: unlike
model: { backbone: iresnet, depth: 10, width: 0.5, inputShape: [16, 16, 3], embeddingDimension: 64 }
losses: [{ kind: class-circle, gamma: 256, margin: 0.25 }]
head: { sharded: false }
batch: { global: 16 }
optimizer: { kind: sgd, learningRate: 0.05, momentum: 0.9, weightDecay: 5.0e-4, clipNorm: 0.001 }
movingAverage: { decay: 0.9 }
precision: fp32
epochs: 1
`;

const OVERRIDES = {
  'a sharded head': { 'head.sharded': true },
  PowerSGD: { 'collective.powerSGD': { rank: 4, startStep: 0 } },
  'the deterministic mode with AdamW and a cross-batch memory': {
    deterministic: true,
    threads: 1,
    'batch.shardSize': 8,
    losses: [{ kind: 'pair-circle', gamma: 80, margin: 0.4, memory: { size: 32 } }],
    optimizer: { kind: 'adamw', learningRate: 1e-3, clipNorm: 0.001 },
  },
};

type Results = Record<
  string,
  { readonly steps: readonly { readonly gradientNorm: number }[]; readonly weights: string }
>;

function nextMessage<T>(child: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    child.once('message', (message) => resolve(message as T));
    child.once('close', (code) => reject(new Error(`a worker exited with ${code}`)));
  });
}

it('keeps the losses, norms and weights of workers with 1 and 3 threads equal, bit for bit', async () => {
  const workers = [1, 3].map((threads, rank) =>
    fork(join(import.meta.dirname, 'support/unlike-worker.mjs'), [`${rank}`, `${threads}`], {
      execArgv: [],
      serialization: 'advanced',
    }),
  );
  onTestFinished(() => workers.forEach((worker) => worker.kill()));
  const endpoints = await Promise.all(workers.map((worker) => nextMessage(worker)));
  const batches = Array.from({ length: 8 }, (_, seed) =>
    shardsOf(batchOf({ size: 16, numClasses: 4, pixels: 256, seed }), 2),
  );
  workers.forEach((worker, rank) =>
    worker.send({
      endpoints,
      recipeText: RECIPE,
      overrides: OVERRIDES,
      microBatches: batches.map((batch) => batch[rank]),
    }),
  );
  const [first, second] = (await Promise.all(workers.map((worker) => nextMessage(worker)))) as [Results, Results];
  expect(Object.keys(first)).toEqual(Object.keys(OVERRIDES));
  for (const { steps } of Object.values(first)) expect(steps[0]?.gradientNorm).toBeGreaterThan(0.001);
  expect(second).toEqual(first);
});

// A CPU fuses a layer only above some size, so a rank with twice the images has a graph of another depth.
it('ranks with unequal numbers of micro-batches agree on the order of their exchanges under SyncBatchNorm', async () => {
  const recipe = tinyRecipe({
    model: { backbone: 'resnet50', inputShape: [48, 48, 3], embeddingDimension: 16, batchNorm: 'synchronised' },
    'batch.global': 24,
    collective: {},
    precision: 'bf16',
  });
  await using workers = cluster({ recipe, network: null, numWorkers: 2, numMicroBatches: 3 });
  const [first, second] = workers.trainers.map(({ planHash }) => planHash);
  expect(first).toBe(second);
});
