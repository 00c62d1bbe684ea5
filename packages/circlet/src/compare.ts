import { type CallOptions, loadCore, optionsOf, withNotes } from './call.ts';
import type { PrecisionOption } from './model-options.ts';

/** The options of {@link compare}. */
export interface CompareOptions extends CallOptions, PrecisionOption {
  /** The paths of the two image files. */
  readonly images: readonly [string, string];
  /** A model file, or the folder of the run that trained it. The default is `runs/latest`. */
  readonly model?: string;
  /** The cosine similarity from which two images count as the same. The default is the model's calibrated threshold. */
  readonly threshold?: number;
  /** Selects the model's stricter threshold for this false accept rate: 0.01, 0.001 or 0.0001. */
  readonly far?: number;
}

/** The object that `circlet compare --json` prints. */
export interface CompareResult {
  /** Whether the similarity reaches the threshold. It is null if neither the model nor the options have a threshold. */
  readonly same: boolean | null;
  /** The cosine similarity of the two embeddings. */
  readonly similarity: number;
  /** The threshold that decided. */
  readonly threshold: number | null;
  /** The fraction of held-out pairs of different classes that the threshold accepts, or null if it is uncalibrated. */
  readonly falseAcceptRate: number | null;
  /** The fraction of held-out pairs of the same class that the threshold rejects, or null if it is uncalibrated. */
  readonly falseRejectRate: number | null;
  /** The reasons to distrust the error rates, or how to calibrate a missing threshold. */
  readonly warnings: readonly string[];
}

/**
 * Tells whether two images show the same thing, as `circlet compare` does. Each call loads the model, so use `loadModel` for many
 * pairs.
 *
 * @example
 * const { same, similarity } = await compare({ model: 'runs/latest', images: ['a.jpg', 'b.jpg'] });
 */
export async function compare({ images, ...options }: CompareOptions): Promise<CompareResult> {
  const core = await loadCore();
  const resolved = await optionsOf<Parameters<typeof core.compare>[0]>('compare', options);
  return withNotes(options.signal, undefined, (context) => core.compare({ ...resolved, images }, context));
}
