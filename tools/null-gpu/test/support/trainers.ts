import { type Group, memoryGroups } from '@circlet/collective';
import { applyOverrides, type OverrideValue, parseRecipe, type Recipe } from '@circlet/recipe';
import { createTrainer, type PendingStep, deferredCommitFlags, type Trainer } from '@circlet/training';
import { gpuEngine } from './this-process.ts';

export type Overrides = Readonly<Record<string, OverrideValue>>;

/** The later convolutions and the head are large enough to leave the graph on their own. The other gradients are joined. */
const SMALL_RECIPE = `
name: small
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [16, 16, 3], embeddingDimension: 32 }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
head: { sharded: false }
batch: { global: 16 }
optimizer: { kind: sgd, learningRate: 0.05, momentum: 0.9, weightDecay: 5.0e-4, clipNorm: 5 }
collective: { bucketMegabytes: 0.1, firstBucketMegabytes: 0.05 }
precision: bf16
epochs: 100
`;

const NUM_CLASSES = 1_200;

export function smallRecipe(overrides: Overrides = {}): Recipe {
  return applyOverrides(parseRecipe(SMALL_RECIPE), overrides);
}

/** XLA would compile this network's passes for each test, which takes far longer than the test itself. */
export function unfusedRecipe(overrides: Overrides = {}): Recipe {
  return smallRecipe({ xla: false, ...overrides });
}

export interface Rank {
  readonly trainer: Trainer;
  readonly group: Group;
  /** Computes the gradients of a batch of black images with the commit flags, as a worker does. */
  gradients(signal?: AbortSignal): Promise<PendingStep>;
}

export interface RankOptions {
  readonly numClasses?: number;
  /** Default: 1. */
  readonly microBatchesPerRank?: number;
}

function createRank(recipe: Recipe, group: Group, options: RankOptions = {}): Rank {
  const { numClasses = NUM_CLASSES, microBatchesPerRank = 1 } = options;
  const numMicroBatches = group.size * microBatchesPerRank;
  const engine = gpuEngine({ deterministic: recipe.deterministic });
  const trainer = createTrainer({
    engine,
    group,
    recipe,
    numClasses,
    numMicroBatches,
    totalSteps: 100,
    stepsPerEpoch: 10,
  });
  const size = recipe.batch.global / numMicroBatches;
  const microBatch = {
    images: new Uint8Array(recipe.model.inputShape.reduce((product, length) => product * length, size)),
    labels: Int32Array.from({ length: size }, (_, sample) => sample >> 1),
    items: new Int32Array(size),
  };
  const microBatches = Array.from({ length: microBatchesPerRank }, () => microBatch);
  return {
    trainer,
    group,
    gradients(signal) {
      const commitFlags = deferredCommitFlags(group.size, trainer, () => ({
        stop: false,
        regroup: false,
        save: false,
      }));
      return trainer.gradients(microBatches, signal, commitFlags);
    },
  };
}

/** Two ranks in this process, with a real process group. */
export interface TwoRanks extends AsyncDisposable {
  readonly ranks: readonly [Rank, Rank];
  onBoth<T>(work: (rank: Rank) => Promise<T>): Promise<T[]>;
}

export function twoRanks(recipe: Recipe, options: RankOptions & { wrap?: (group: Group) => Group } = {}): TwoRanks {
  const { wrap = (group) => group } = options;
  const groups = memoryGroups(2, { generation: 1 });
  const ranks = groups.map((group) => createRank(recipe, wrap(group), options)) as [Rank, Rank];
  return {
    ranks,
    onBoth: (work) => Promise.all(ranks.map(work)),
    async [Symbol.asyncDispose]() {
      for (const { trainer } of ranks) await trainer[Symbol.asyncDispose]();
      for (const group of groups) await group[Symbol.asyncDispose]();
    },
  };
}

/** Returns a group in which some methods are replaced. */
export function overriding(group: Group, methods: Partial<Group>): Group {
  return new Proxy(group, {
    get(target, key: keyof Group) {
      const value = methods[key] ?? target[key];
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
