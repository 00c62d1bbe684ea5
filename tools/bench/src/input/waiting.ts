import { type ImageDataset, imageLoader } from '@circlet/data';
import { applyOverrides, parseRecipe, presetText } from '@circlet/recipe';
import type { Engine } from '@circlet/tensorflow';
import { createTrainer } from '@circlet/training';
import { median } from '../report.ts';
import { SIDE } from './jpeg-folder.ts';
import type { InputOptions } from './options.ts';

/** How long a training that reads its images from disk waits for them. */
export interface WaitingReport {
  readonly depth: number;
  readonly batch: number;
  readonly secondsPerStep: number;
  /** The total wait for data, as a fraction of the total step time. */
  readonly waitingShare: number;
}

const BATCH = 8;
const WARM_UP = 2;
/** This many batches are prefetched, as in a worker. */
const AHEAD = 3;

/** Trains an IResNet with one decoder process, like a worker with default settings, and measures its wait for data. */
export async function measureWaiting(
  engine: Engine,
  dataset: ImageDataset,
  depth: number,
  { steps }: InputOptions,
): Promise<WaitingReport> {
  const recipe = applyOverrides(parseRecipe(presetText('face-r100')), { 'batch.global': BATCH, 'model.depth': depth });
  await using loader = imageLoader(dataset, {
    shape: { height: SIDE, width: SIDE, channels: 3 },
    seed: 1,
    prefetch: AHEAD,
    cache: false,
    augment: { flip: 0.5 },
  });
  const numSteps = WARM_UP + steps;
  await using trainer = createTrainer({
    engine,
    group: null,
    recipe,
    numClasses: dataset.classes.length,
    numShards: 1,
    totalSteps: numSteps,
    stepsPerEpoch: numSteps,
  });
  const request = (step: number) => ({
    items: Int32Array.from({ length: BATCH }, (_, index) => (step * BATCH + index) % dataset.items.length),
    augment: { epoch: 0, step, shard: 0 },
  });
  const waited: number[] = [];
  const whole: number[] = [];
  for (let step = 0; step < numSteps; step++) {
    const start = performance.now();
    for (let next = step === 0 ? 0 : step + AHEAD - 1; next < step + AHEAD; next++) loader.prefetch(request(next));
    const batch = await loader.load(request(step));
    waited.push(performance.now() - start);
    await trainer.apply(await trainer.gradients([batch]));
    whole.push(performance.now() - start);
  }
  const sum = (values: readonly number[]): number => values.slice(WARM_UP).reduce((total, value) => total + value, 0);
  return {
    depth,
    batch: BATCH,
    secondsPerStep: median(whole.slice(WARM_UP)) / 1000,
    waitingShare: sum(waited) / sum(whole),
  };
}
