import type { Recipe } from '@circlet/recipe';
import type { BuiltWorker } from '@circlet/worker/simulation';
import { NUM_CLASSES } from './head.ts';
import { type Place, type SimulatedTrainer, simulatedTrainer, type TrainerDependencies } from './trainer.ts';
import { INERT } from './worker-code.ts';

const STEPS_PER_EPOCH = 10;
/** Building the trainer for another shard takes this long. */
export const REBUILD_MS = 500;

/** The smallest numbers of workers whose memory holds a sharded head, without and with a step. */
export interface MemoryLimits {
  readonly forRows: number;
  readonly forStep: number;
}

export interface BuildDependencies extends TrainerDependencies {
  readonly recipe: Recipe;
  readonly fewestWorkers: MemoryLimits;
  /** Is called when a generation starts to train. */
  readonly onTraining: () => void;
  /** Plants the bug that a new trainer does not get the rows that have arrived. */
  readonly dropsNewRows: boolean;
}

export interface SimulatedBuild {
  readonly worker: BuiltWorker;
  readonly trainer: SimulatedTrainer;
}

/** Stands in for `buildWorker`, which opens the data and starts TensorFlow. */
export function simulatedBuild(dependencies: BuildDependencies): SimulatedBuild {
  const { process, recipe, fewestWorkers, onTraining, dropsNewRows } = dependencies;
  let place: Place = { rank: 0, size: 1 };
  let trainer = simulatedTrainer(dependencies, place);
  const train = { classes: { length: NUM_CLASSES }, items: [], notes: [], caveats: [] };
  const items = new Int32Array(NUM_CLASSES);
  const test = {
    name: 'test',
    dataset: { fingerprint: 'test', items, classes: [] },
    items,
    itemsFor: () => items,
    distinct: () => Promise.resolve({ note: null }),
  };
  const data = {
    fingerprint: 'train',
    totalSteps: recipe.maxSteps,
    sampler: { stepsPerEpoch: STEPS_PER_EPOCH, notes: [] },
    split: { train: { ...train, items: { length: STEPS_PER_EPOCH * recipe.batch.global, at: INERT } }, unseen: null },
    shape: { height: 1, width: 1, channels: 1 },
    validation: recipe.validation.everySteps > 0 ? { ...test, name: 'validation' } : null,
    test: recipe.validation.everySteps > 0 ? test : null,
    warnings: [],
    skipped: [],
    hashContent: () => Promise.resolve(null),
    mustBeThatOf: INERT,
    deal: onTraining,
    batches: (batch: number) => Promise.resolve([{ items: [batch] }]),
    takeReplaced: () => [],
    epochAfter: (step: number) => step / STEPS_PER_EPOCH,
    retrySkipped: () => Promise.resolve(false),
    dropCachedFeatures: INERT,
  };
  const worker: Partial<BuiltWorker> = {
    recipe,
    data: data as never,
    runCache: INERT,
    verificationSets: [],
    engine: { description: '' } as never,
    compute: { device: 'cpu' } as never,
    arithmetic: [],
    notes: [],
    metrics: INERT,
    metricsServer: { origin: '' } as never,
    setShares: INERT,
    checkShare: INERT,
    setClock: INERT,
    fewestShards: () => fewestWorkers.forRows,
    mayLackMemory: () => place.size < fewestWorkers.forStep,
    async trainerAt(next, _skipInit, rows) {
      if (!recipe.head.sharded || (next.rank === place.rank && next.size === place.size)) return trainer;
      await process.sleep(REBUILD_MS);
      place = next;
      trainer = simulatedTrainer(dependencies, place, dropsNewRows ? undefined : rows);
      return trainer;
    },
  };
  return {
    worker: worker as BuiltWorker,
    get trainer() {
      return trainer;
    },
  };
}
