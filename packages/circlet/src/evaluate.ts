import type { Threshold } from '@circlet/common/threshold';
import { loadCore, optionsOf, withNotes } from './call.ts';
import type { ModelOptions } from './model-options.ts';

export interface EvaluateOptions extends ModelOptions {
  /** The images to evaluate on. The default is the held-out classes of the training data. */
  readonly data?: string;
  /** The default is verification if there are pairs, and retrieval otherwise. */
  readonly protocol?: 'retrieval' | 'verification' | 're-identification' | 'templates' | 'identification' | 'megaface';
  /** A list of pairs to verify, such as LFW's pairs.txt. */
  readonly pairs?: string;
  /** Scores listed pairs as SphereFace does: it appends the mirrored image's embedding, subtracts the mean, and scans finer thresholds. */
  readonly sphereface?: boolean;
  /** The split to evaluate, of data that has both. The default is `test`. */
  readonly split?: 'val' | 'test';
  /** Further values of K for Recall@K or CMC@K. */
  readonly ks?: readonly number[];
  /** Calibrates the threshold of `compare` on these images or pairs, and stores it in the model file. */
  readonly saveThreshold?: boolean;
  /** Also scores the classes that the model was trained on, and lets their threshold replace a stored one. */
  readonly includeTrained?: boolean;
  /** Scores copies of images too, as the protocols of published benchmarks do. */
  readonly keepCopies?: boolean;
}

/** The object that `circlet evaluate --json` prints. Its metrics depend on the protocol, and are fractions. */
export interface EvaluateResult {
  readonly protocol: string;
  readonly images: number;
  readonly classes: number;
  /** Whether the model was trained on none of these classes. It is null if that is unknown. */
  readonly heldOut: boolean | null;
  readonly trainedClasses: number;
  /** The number of corrupt images that were skipped. */
  readonly skipped: number;
  /** The numbers of copies among the images. It is null where they are scored, as in published benchmarks. */
  readonly copies: Readonly<Record<'withinClass' | 'acrossClasses' | 'ofTrainingImages' | 'leftOut', number>> | null;
  /** The half-width of each metric's 95% confidence interval over classes, by the metric's name. */
  readonly margins?: Readonly<Record<string, number>>;
  readonly recallAt1?: number;
  readonly map?: number;
  readonly mapAtR?: number;
  /** The retrieval metrics leave out this many queries, which have no match. */
  readonly numLoneQueries?: number;
  /** The threshold that `saveThreshold` stored. */
  readonly savedThreshold?: Threshold;
  /** The lines that the command prints, with everything that was skipped or assumed. */
  readonly notes: readonly string[];
  readonly [metric: string]: unknown;
}

/**
 * Evaluates a trained model on images, as `circlet evaluate` does. An aborted call rejects with the signal's reason.
 *
 * @example
 * const { recallAt1, mapAtR } = await evaluate({ model: 'runs/latest', data: 'test-photos' });
 */
export async function evaluate({ onProgress, ...options }: EvaluateOptions): Promise<EvaluateResult> {
  const core = await loadCore();
  return withNotes(options.signal, onProgress, async (context) =>
    core.evaluate(await optionsOf('evaluate', options), context),
  );
}
