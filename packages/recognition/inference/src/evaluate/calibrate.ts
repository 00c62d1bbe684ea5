import { existsSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readModelThreshold, writeModelThreshold } from '@circlet/checkpoint';
import { commandLine, WorkerUsageError } from '@circlet/common';
import type { Threshold } from '@circlet/common/threshold';
import type { DatasetPairs, ImageDataset } from '@circlet/data';
import { calibrateThreshold, calibrateThresholdOnPairs } from '@circlet/evaluation';
import { type Embedded, labelled } from '../embed/embed-items.ts';
import type { HeldOutStatus } from './held-out-status.ts';
import { matchRules } from './match-rules.ts';

// Shapes: N = embedded images, D = embedding dimension. `items_N` has each embedding's index in the data set.

const TRAINED_WARNING = 'The model was trained on some of these classes, so expect more errors on new classes.';
const UNKNOWN_WARNING =
  'If the model was trained on some of these classes, which is unknown, expect more errors on new classes.';

/**
 * Calibrates the decision threshold, which is the cosine similarity from which two images count as the same.
 *
 * @param hasTrainedClasses - Whether the model was trained on some of these classes, which adds a warning.
 * @returns Null unless there are both same-class and different-class pairs.
 */
export function calibrateOnImages(
  dataset: ImageDataset,
  embedded: Embedded,
  dimension: number,
  hasTrainedClasses: boolean,
): Threshold | null {
  const { isSamePairValid = (): boolean => true } = matchRules(dataset, embedded.items_N);
  const threshold = calibrateThreshold({ ...labelled(dataset, embedded, dimension), isSamePairValid });
  if (threshold === null || !hasTrainedClasses) return threshold;
  return { ...threshold, hasTrainedClasses, warnings: [...threshold.warnings, TRAINED_WARNING] };
}

/** Checks that `evaluate --save-threshold` can work, before anything is embedded. @throws WorkerUsageError */
export function assertCalibratable(
  model: string,
  flags: {
    readonly flip: boolean;
    readonly scoresSingleImages: boolean;
    readonly status: HeldOutStatus;
    readonly includeTrained: boolean;
  },
): void {
  if (flags.flip) {
    throw new WorkerUsageError(
      '--save-threshold calibrates the embeddings that compare uses, which are not mirrored. Leave out --flip and --sphereface.',
    );
  }
  if (!flags.scoresSingleImages) {
    throw new WorkerUsageError(
      '--save-threshold needs labelled images or a list of image pairs, and this protocol scores templates, videos or distractors. Use --protocol=retrieval, verification or re-identification.',
    );
  }
  // Only a checkpoint's folder has a state.json.
  if (existsSync(join(dirname(model), 'state.json'))) {
    throw new WorkerUsageError(
      `--save-threshold would break the checksum of the checkpoint ${dirname(model)}. Make a model of it with: ${commandLine('import')} --weights=${dirname(model)} --out=FOLDER`,
    );
  }
  // `heldOut` is true for unseen classes, false for trained ones, and null if that is unknown.
  const { heldOut, isOwnData, warning } = flags.status;
  const mayBeTrainedOn = heldOut === false || (heldOut === null && isOwnData);
  if (!mayBeTrainedOn || flags.includeTrained) return;
  const stored = readModelThreshold(model);
  if (stored !== null && stored.hasTrainedClasses !== true) {
    throw new WorkerUsageError(
      `--save-threshold would replace the stored threshold with one that may flatter the model: ${warning}. Give --data with other classes, or add --include-trained to replace it all the same.`,
    );
  }
}

interface EvaluatedImages extends Embedded {
  readonly dataset: ImageDataset;
  readonly dimension: number;
  /** The listed pairs of the data set's images. Without them, pairs are made from the labels. */
  readonly pairs: DatasetPairs | undefined;
  readonly status: HeldOutStatus;
}

/** Returns the pairs as rows of the embeddings, without those that lack an embedding because no face was found. */
function embeddedPairs({ items, same }: DatasetPairs, { items_N }: Embedded): { pairs: number[]; same: number[] } {
  const rowOf = new Map(Array.from(items_N, (item, row) => [item, row]));
  // `items` is [pairs, 2], flattened.
  const rowsOf = (pair: number): number[] =>
    [...items.subarray(2 * pair, 2 * pair + 2)].flatMap((item) => rowOf.get(item) ?? []);
  const kept = [...same.keys()].filter((pair) => rowsOf(pair).length === 2);
  return { pairs: kept.flatMap(rowsOf), same: kept.map((pair) => same[pair] as number) };
}

/** Calibrates a threshold and stores it in the model file. @throws WorkerUsageError, CheckpointWriteError */
export async function saveThreshold(model: string, evaluated: EvaluatedImages): Promise<Threshold> {
  const { dataset, embeddings_ND: embeddings, dimension, pairs, status } = evaluated;
  // `hasTrainedClasses` is passed as false, because the warnings for both kinds of pairs are added below.
  const calibrated =
    pairs === undefined
      ? calibrateOnImages(dataset, evaluated, dimension, false)
      : calibrateThresholdOnPairs({ embeddings, dimension, ...embeddedPairs(pairs, evaluated) });
  if (calibrated === null) {
    throw new WorkerUsageError(
      `--save-threshold found no same pair or no different pair in ${dataset.name}. Give --data with several classes that have at least two images each.`,
    );
  }
  const warnings = [...calibrated.warnings];
  if (status.heldOut === false) warnings.push(TRAINED_WARNING);
  if (status.heldOut === null) warnings.push(UNKNOWN_WARNING);
  const threshold = {
    ...calibrated,
    ...(status.heldOut === false && { hasTrainedClasses: true }),
    warnings,
  };
  await writeModelThreshold(realpathSync(model), threshold);
  return threshold;
}
