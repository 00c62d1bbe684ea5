import type * as Tf from '@tensorflow/tfjs-core';
import type * as z from 'zod';

/** All that Circlet knows about one optimizer. Every field is required, so that none is taken over from another optimizer. */
export interface Optimizer<Options = object, Slot extends string = string> {
  readonly description: string;
  /** The schema of each recipe key that it adds to those of all optimizers. */
  readonly options: { readonly [Key in keyof Options]: z.ZodType<Options[Key]> };
  /**
   * The tensors that it keeps for each parameter, which start with zeros. Checkpoints store them by these names, so optimizers with
   * the same slots resume each other's state, and others must have no name in common.
   */
  readonly slots: readonly Slot[];
  /** How the advised learning rate grows with the batch size. `linear` follows the published runs of SGD for large batches. */
  readonly rateScaling: 'linear' | 'sqrt';
  /**
   * Whether a CPU rounds `update` alike with vector and scalar instructions, which holds for sums and products but not for square roots.
   * Only then does it update many small parameters as one vector.
   */
  readonly canFlattenOnCpu: boolean;
  /** The factors that depend on the number of updates, from 1. The host computes them in double precision. */
  readonly biasCorrections: readonly ((options: Options, numUpdates: number) => number)[];
  /** Traces one step. It must be elementwise, because the weights may be many parameters in one vector, or some rows of one. */
  update(options: Options, context: UpdateContext<Slot>): void;
}

/** The trainer passes tfjs to `update`, so that validating a recipe does not load it. */
export interface UpdateContext<Slot extends string = string> {
  readonly tf: typeof Tf;
  readonly learningRate: Tf.Tensor;
  /** The values of `biasCorrections`, as scalars. */
  readonly corrections: readonly Tf.Tensor[];
  /** The gradient after clipping, and without weight decay. */
  readonly gradient: Tf.Tensor;
  /** Returns the gradient with weight decay as an L2 penalty. */
  gradientWithDecay(): Tf.Tensor;
  /** Returns the weights after decoupled weight decay. */
  decayedWeights(): Tf.Tensor;
  /** Returns a value from before this step. */
  read(name: Slot | 'weights'): Tf.Tensor;
  write(name: Slot | 'weights', value: Tf.Tensor): void;
  /** TensorFlow's ops for a whole step in one pass over memory, if they can serve these weights. */
  readonly fusedSgd: ((step: FusedSgd<Slot>) => void) | null;
  readonly fusedAdam: ((step: FusedAdam<Slot>) => void) | null;
}

interface FusedSgd<Slot> {
  readonly slot: Slot;
  readonly momentum: number;
  readonly nesterov: boolean;
}

interface FusedAdam<Slot> {
  readonly slots: readonly [first: Slot, second: Slot];
  readonly beta1: number;
  readonly beta2: number;
  readonly epsilon: number;
  readonly isDecoupled: boolean;
}
