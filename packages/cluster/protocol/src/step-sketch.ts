// Workers describe a training step to `circlet doctor` in these types, so that it can compare two ways of computing that step.

/** The results of a step, in the order in which they are computed. A wrong one spoils those that follow from it. */
export const STEP_PARTS = [
  'running statistics',
  'gradients',
  'gradient norm',
  'optimizer state',
  'update',
  'moving average',
  'embeddings',
] as const;

export type StepPart = (typeof STEP_PARTS)[number];

/**
 * A count sketch of a tensor, or of its change in a step: each value is added to one of a few sums, with a random sign.
 * Sketches are linear, and the distance between two of them estimates the L2 distance between their tensors.
 */
export interface TensorSketch {
  readonly part: StepPart;
  readonly name: string;
  /** The number of values in the tensor. */
  readonly size: number;
  /** JSON has no NaN, so a sum that is not finite arrives as null. */
  readonly sums: readonly (number | null)[];
  /** A change is known only up to this distance, because its tensor is stored in float32. */
  readonly resolution: number;
  /** Whether each rank has other rows of the tensor. Their sketches then add up to that of the whole. */
  readonly isShard: boolean;
}

/** What one rank has computed in one step. */
export interface StepSketch {
  readonly tensors: readonly TensorSketch[];
  /** The relative change of the gradients when the weights change by a rounding to bf16, or 0 if that was not measured. */
  readonly sensitivity: number;
  /** Whether the products round their operands to bf16, fp16 or TF32. */
  readonly roundsProducts: boolean;
  /** Whether a GPU takes each optimization, after the recipe, the flags and the defaults have been combined. */
  readonly uses: Readonly<Record<'xla' | 'bf16Buckets' | 'mixedPrecision', boolean>>;
  readonly microBatchSizes: readonly number[];
}
