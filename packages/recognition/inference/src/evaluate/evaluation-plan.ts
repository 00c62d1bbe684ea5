// Decides which images `circlet evaluate` scores, before the network is loaded. A protocol names the images that it
// needs. Its `calibration` says how they are paired: by 'labels', or by a list of pairs as in LFW. That is undefined
// for protocols that score templates, videos or distractors.
import { type ProgressStream, WorkerUsageError } from '@circlet/common';
import { phaseProgress } from '@circlet/common/progress';
import type { ImageDataset } from '@circlet/data';
import { type CopyCounts, distinctImages } from '@circlet/data/copies';
import type { FoundModel } from '../open-model.ts';
import { assertCalibratable } from './calibrate.ts';
import { type DataSelection, selectImages } from './evaluation-data.ts';
import type { HeldOutStatus } from './held-out-status.ts';
import type { ScoredDataset } from './match-rules.ts';
import type { Protocol, Scoring } from './scoring.ts';

export interface PlanOptions extends DataSelection {
  /** Adds the embedding of each image's mirror image. */
  readonly flip?: boolean;
  /** Scores listed pairs by SphereFace's protocol, which appends the mirror image's embedding whatever `flip` is. */
  readonly sphereface?: boolean;
  /** Calibrates the similarity above which two images count as a match, and stores it in the model. */
  readonly saveThreshold?: boolean;
  /** Scores copies of images too. */
  readonly keepCopies?: boolean;
  readonly print: (line: string) => void;
  /** Shows the progress: as one line in a terminal, and as a line every ten seconds elsewhere. */
  readonly terminal: ProgressStream;
}

export interface Plan {
  /** The part of the data that is evaluated. `notes` tell the user how it was chosen. */
  readonly dataset: ScoredDataset;
  readonly notes: readonly string[];
  readonly scoring: Scoring;
  /** The indices of the images to embed. */
  readonly items: Int32Array;
  /** The numbers of duplicate images, or null if they were not looked for. */
  readonly copies: CopyCounts | null;
  /** Whether the images' classes were held out from the model's training. */
  readonly status: HeldOutStatus;
  readonly trainedImages: (onProgress: (fraction: number) => void) => Promise<ImageDataset[]>;
}

/** Chooses the images to embed, and rejects the flags that cannot work with them. */
export async function planEvaluation(
  fullDataset: ImageDataset,
  source: string,
  model: FoundModel,
  protocol: Protocol,
  options: PlanOptions,
): Promise<Plan> {
  const { dataset, notes, statusOf, trainedImages } = await inPhase(
    options.terminal,
    'Looking for trained classes',
    (onProgress) => selectImages(fullDataset, source, model, options, onProgress),
  );
  const scoring = protocol(dataset);
  const hasListedPairs = typeof scoring.calibration === 'object';
  if (options.sphereface && !hasListedPairs) {
    throw new WorkerUsageError('--sphereface needs listed pairs of images. Pass --pairs, or leave the flag out.');
  }
  const status = await statusOf(scoring.items);
  checkSaveThreshold(model, scoring, status, options);
  return { dataset, notes, scoring, items: scoring.items.slice(), copies: null, status, trainedImages };
}

/** Drops the images that duplicate each other or a training image, because they would inflate the scores. */
export async function withoutCopies(plan: Plan, model: FoundModel, options: PlanOptions): Promise<Plan> {
  const { dataset, scoring, trainedImages } = plan;
  const { print, terminal, includeTrained = false } = options;
  if (scoring.calibration !== 'labels' || options.keepCopies === true) return plan;
  const trained = includeTrained ? [] : await inPhase(terminal, 'Looking for training images', trainedImages);
  const distinct = await inPhase(terminal, 'Looking for copies', (onShare) =>
    distinctImages(dataset, { items: plan.items, trained, onShare }),
  );
  if (distinct.note != null) print(`${distinct.note}.`);
  let { status } = plan;
  // Copies of training images show that the classes were not held out after all, which can rule out --save-threshold.
  if (distinct.hasTrainedImages && status.heldOut !== false) {
    status = { ...status, heldOut: false };
    checkSaveThreshold(model, scoring, { ...status, warning: 'the images are copies of training images' }, options);
  }
  const { leftOut, copyOf, copies } = distinct;
  const items = plan.items.filter((item) => !leftOut.has(item));
  return { ...plan, dataset: { ...dataset, copyOf }, items, copies, status };
}

function checkSaveThreshold(model: FoundModel, scoring: Scoring, status: HeldOutStatus, options: PlanOptions): void {
  if (options.saveThreshold !== true) return;
  const { flip = false, sphereface = false, includeTrained = false } = options;
  const scoresSingleImages = scoring.calibration !== undefined;
  assertCalibratable(model.path, { flip: flip || sphereface, scoresSingleImages, includeTrained, status });
}

/** Runs a task under a progress line. The task reports its finished fraction to `onShare`. */
export async function inPhase<T>(
  terminal: ProgressStream,
  title: string,
  run: (onShare: (share: number) => void) => Promise<T>,
): Promise<T> {
  using progress = phaseProgress(terminal, title);
  return await run(progress.onShare);
}
