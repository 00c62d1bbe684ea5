import { readFileSync, statSync } from 'node:fs';
import { missingThresholdHint, readModelThreshold } from '@circlet/checkpoint';
import { WorkerUsageError } from '@circlet/common';
import { formatErrorRates, formatPairCounts, type Threshold } from '@circlet/common/threshold';
import { bytesDecoder, MAX_IMAGE_BYTES } from '@circlet/data';
import { unitEmbeddings } from '@circlet/evaluation';
import { locateTensorflow } from '@circlet/tensorflow';
import { shapeOf } from '@circlet/training/loader';
import { optionalInteger } from '../integer-flag.ts';
import { findModel, loadModel, readEmbeddingTensors } from '../open-model.ts';
import { type Comparison, decide, decisionRule, type ThresholdChoice } from './decide.ts';

export type { Comparison };

export interface CompareFlags extends ThresholdChoice {
  readonly model: string;
  /** The two image files. */
  readonly first: string;
  readonly second: string;
  readonly threads?: number | string;
  readonly json?: boolean;
}

/** Prints and returns whether two images show the same thing. @throws WorkerUsageError, CorruptImageError, CheckpointError */
export async function compareImages(flags: CompareFlags, print: (line: string) => void): Promise<Comparison> {
  const threads = optionalInteger('--threads', flags.threads, 1);
  const files = [flags.first, flags.second].map((path) => ({ path, bytes: readImageFile(path) }));
  const model = findModel(flags.model);
  const stored = readModelThreshold(model.path);
  const rule = decisionRule(stored, flags, missingThresholdHint(flags.model));
  const { directory } = locateTensorflow();
  await using decoder = bytesDecoder({ shape: shapeOf(model.recipe), resize: model.recipe.data.resize, processes: 1 });
  const pixels = await Promise.all(files.map(({ bytes, path }) => decoder.decode(bytes, path)));
  await using trainer = await loadModel(model, await readEmbeddingTensors(model.path), { directory, threads });
  const dimension = model.recipe.model.embeddingDimension;
  const { values } = unitEmbeddings(await trainer.embed(new Uint8Array(Buffer.concat(pixels)), 2, 1), dimension);
  const comparison = decide(values.subarray(0, dimension), values.subarray(dimension), rule);
  if (flags.json === true) print(JSON.stringify(comparison));
  else comparisonLines(comparison, stored).forEach((line) => print(line));
  return comparison;
}

function comparisonLines(comparison: Comparison, stored: Threshold | null): string[] {
  const { same, similarity, threshold, falseAcceptRate, falseRejectRate, warnings } = comparison;
  const shown = similarity.toFixed(Math.max(3, String(threshold).split('.')[1]?.length ?? 0));
  if (same === null) return [`similarity ${shown}`, ...warnings, 'Or choose a threshold with --threshold=COSINE.'];
  const rates =
    stored === null || falseAcceptRate === null || falseRejectRate === null
      ? 'The error rates of this threshold were not measured.'
      : `At this threshold: ${formatErrorRates({ falseAcceptRate, falseRejectRate })}, on ${formatPairCounts(stored)}.`;
  return [`${same ? 'same' : 'different'}: similarity ${shown}, threshold ${threshold}`, rates, ...warnings];
}

function readImageFile(path: string): Buffer {
  try {
    const stats = statSync(path);
    if (!stats.isFile()) throw new Error('it is not a file');
    if (stats.size > MAX_IMAGE_BYTES) throw new Error(`it has more than ${MAX_IMAGE_BYTES} bytes`);
    return readFileSync(path);
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const reason = code === 'ENOENT' ? 'it does not exist' : message;
    throw new WorkerUsageError(`Cannot read the image ${path}: ${reason}. Name two image files.`, { cause });
  }
}
