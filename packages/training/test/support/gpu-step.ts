import { applyOverrides, type OverrideValue, parseRecipe } from '@circlet/recipe';
import { batchOf } from '@circlet/testing/images';
import { type PendingStep, createCommitFlags, type TrainerState } from '../../src/index.ts';
import { cluster } from './cluster.ts';

/** The last convolutions have more than 4,096 values, and so has the head, whose number of values is odd. */
const RECIPE = parseRecipe(`
name: gpu-step
model: { backbone: iresnet, depth: 10, width: 0.0625, inputShape: [16, 16, 3], embeddingDimension: 9 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
head: { sharded: false }
batch: { global: 16 }
optimizer: { kind: sgd, learningRate: 0.01, momentum: 0.9, weightDecay: 0.1, clipNorm: 5 }
collective: { firstBucketMegabytes: 0.01, bucketMegabytes: 0.02 }
precision: fp32
epochs: 1
`);

export interface OneStep {
  readonly pending: PendingStep;
  /** The change of all weights on rank 0. */
  readonly update: readonly number[];
  readonly replicasAreEqual: boolean;
  /** Whether each rank has learnt that rank 1 wants to stop. */
  readonly stops: readonly boolean[];
}

/** Trains one step of a tiny IResNet with two CPU workers. With `usesGpu`, they build the graphs that a GPU would get. */
export async function stepOfTwoWorkers(
  overrides: Readonly<Record<string, OverrideValue>>,
  usesGpu = false,
): Promise<OneStep> {
  await using job = cluster({
    recipe: applyOverrides(RECIPE, overrides),
    network: null,
    numWorkers: 2,
    numMicroBatches: 2,
    numClasses: 501,
    watch: (engine) => ({ ...engine, usesGpu }),
  });
  const weights = async (): Promise<number[]> => {
    const [{ tensors }] = (await job.snapshots()) as [TrainerState];
    return [...tensors].flatMap(([name, { values }]) => (/^[\w.]+\.weight$/.test(name) ? [...values] : []));
  };
  const before = await weights();
  const flagsOfRanks = await Promise.all(
    job.trainers.map((trainer, rank) =>
      createCommitFlags(2, trainer, () => ({ stop: rank === 1, regroup: false, save: false })),
    ),
  );
  const pending = await job.gradients(batchOf({ size: 16, numClasses: 4, pixels: 16 * 16, seed: 1 }), flagsOfRanks);
  await Promise.all(job.trainers.map((trainer, rank) => trainer.apply(pending[rank] as PendingStep)));
  const hashes = await Promise.all(job.trainers.map((trainer) => trainer.weightsHash()));
  return {
    pending: pending[0] as PendingStep,
    update: (await weights()).map((value, index) => value - (before[index] as number)),
    replicasAreEqual: new Set(hashes).size === 1,
    stops: flagsOfRanks.map((commitFlags) => commitFlags.outcome().stop),
  };
}

/** Returns the L2 distance between two steps' updates, relative to the second one's. */
export function updateError(
  { update }: Pick<OneStep, 'update'>,
  { update: reference }: Pick<OneStep, 'update'>,
): number {
  const norm = (values: readonly number[]): number => Math.sqrt(values.reduce((sum, value) => sum + value ** 2, 0));
  return norm(update.map((value, index) => value - (reference[index] as number))) / norm(reference);
}
