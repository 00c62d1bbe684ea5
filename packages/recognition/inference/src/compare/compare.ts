import { formatErrorRates, formatPairCounts, type Threshold } from '@circlet/common/threshold';
import { optionalInteger } from '../integer-flag.ts';
import type { PrecisionFlag } from '../open-model.ts';
import { compareWith, openResidentModel, readImageFile } from '../resident-model.ts';
import { type Comparison, decisionRule, type ThresholdChoice } from './decide.ts';

export type { Comparison };

export interface CompareFlags extends ThresholdChoice, PrecisionFlag {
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
  const paths = [flags.first, flags.second];
  // A mistyped path is reported before the model is loaded.
  paths.forEach(readImageFile);
  await using model = await openResidentModel({ ...flags, threads, maxBatch: 1, decoders: 1 });
  model.found.caveats.forEach((caveat) => print(caveat));
  const stored = model.info.threshold;
  const rule = decisionRule(stored, flags, model.thresholdHint, model.info.publishedThreshold);
  const comparison = await compareWith(model, paths, rule);
  if (flags.json === true) print(JSON.stringify(comparison));
  else comparisonLines(comparison, stored).forEach((line) => print(line));
  return comparison;
}

function comparisonLines(comparison: Comparison, stored: Threshold | null): string[] {
  const { same, similarity, threshold, falseAcceptRate, falseRejectRate, warnings } = comparison;
  const thresholdDecimals = String(threshold).split('.')[1]?.length ?? 0;
  const shown = similarity.toFixed(Math.max(3, thresholdDecimals));
  if (same === null) return [`similarity ${shown}`, ...warnings, 'Or choose a threshold with --threshold=COSINE.'];
  const rates =
    stored === null || falseAcceptRate === null || falseRejectRate === null
      ? 'The error rates of this threshold were not measured.'
      : `At this threshold: ${formatErrorRates({ falseAcceptRate, falseRejectRate })}, on ${formatPairCounts(stored)}.`;
  return [`${same ? 'same' : 'different'}: similarity ${shown}, threshold ${threshold}`, rates, ...warnings];
}
