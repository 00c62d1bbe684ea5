import type { CallOptions, ImageProgress } from './call.ts';
import type { LabelOptions } from './label-options.ts';

/** The options that `evaluate` and `embed` share. */
export interface ModelOptions extends CallOptions, LabelOptions {
  /** A model file, or the folder of the run that trained it. */
  readonly model: string;
  /** The format of the data set (docs/data.md). It is detected by default. */
  readonly kind?: string;
  /** Adds the embedding of the mirrored image, as face protocols do. */
  readonly flip?: boolean;
  /** Is called after each batch of images. */
  readonly onProgress?: (progress: ImageProgress) => void;
}
