import type { CallOptions, ImageProgress } from './call.ts';
import type { LabelOptions } from './label-options.ts';

/** The option of every function that uses a model. */
export interface PrecisionOption {
  /**
   * The default, `fp32`, gives the embeddings of the exported model. `bf16` is faster on hardware that has it, and
   * changes them by about 0.01. `auto` is `bf16` there.
   */
  readonly precision?: 'fp32' | 'bf16' | 'fp16' | 'auto';
}

/** The options that `evaluate` and `embed` share. */
export interface ModelOptions extends CallOptions, LabelOptions, PrecisionOption {
  /** A model file, or the folder of the run that trained it. */
  readonly model: string;
  /** The format of the data set (docs/train/data.md). It is detected by default. */
  readonly kind?: string;
  /** Adds the embedding of the mirrored image, as face protocols do. */
  readonly flip?: boolean;
  /** Is called after each batch of images. */
  readonly onProgress?: (progress: ImageProgress) => void;
}
