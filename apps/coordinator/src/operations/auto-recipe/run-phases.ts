import { whitensAgain } from '@circlet/recipe';
import type { ImageCosts, LowerLayers } from './image-costs.ts';
import type { Situation } from './situation.ts';

/** The report's plots are drawn on one core. They take about this time for each held-out image, up to a limit. */
const REPORT = { secondsPerImage: 0.03, maxSeconds: 35 };

/** What a run of `train` does, in numbers of images and steps. */
export interface RunShape {
  readonly isProbe: boolean;
  readonly lower: LowerLayers;
  readonly numWorkers: number;
  readonly batchSize: number;
  readonly steps: number;
  readonly numValidations: number;
  /** The number of all training images. */
  readonly numImages: number;
  /** The numbers of images that are embedded of each split. */
  readonly embedded: { readonly train: number; readonly validation: number; readonly test: number };
}

type Phase = 'caching' | 'whitening' | 'teacher' | 'training' | 'validation' | 'evaluation' | 'report' | 'decoding';

/** Returns the seconds that each phase of a run is expected to take. */
export function phaseSeconds(run: RunShape, cost: ImageCosts, speed: Situation['speed']): Record<Phase, number> {
  const { isProbe, lower, numWorkers, batchSize, steps, numValidations, numImages } = run;
  const { train, validation, test } = run.embedded;
  const numDrawn = steps * batchSize;
  // Each worker has its own cache. A single worker computes the whitening from the images that it will train on.
  const isCacheShared = !isProbe && numWorkers === 1;
  const numCached = Math.min(numWorkers * numImages, isCacheShared ? Math.max(train, numDrawn) : train + numDrawn);
  const numWhitenings = !isProbe && whitensAgain(numDrawn, train, lower === 'cached') ? 2 : 1;
  // The pretrained and the interpolated model are validated too.
  const numCandidates = numValidations + 2;
  // The search for copies, the raw-pixel baseline and the report decode images without embedding them.
  const numOnlyDecoded = Math.min(numImages, 4 * train) + validation + 3 * test;
  return {
    caching: (numCached + validation) * cost.once,
    whitening: numWhitenings * train * cost.pass,
    teacher: Math.min(numWorkers * numImages, numDrawn) * cost.teacher,
    training: numDrawn * cost.training + (isProbe ? 0 : steps * speed.applySeconds),
    validation: validation * (numCandidates * cost.pass + cost.ownInput),
    evaluation: test * cost.heldOut,
    report: Math.min(REPORT.maxSeconds, test * REPORT.secondsPerImage),
    decoding: numOnlyDecoded * speed.decodeSeconds,
  };
}
