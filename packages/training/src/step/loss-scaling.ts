import { fp32 } from '@circlet/ops';
import type { Variable } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import type { TrainerState } from '../trainer.ts';

/**
 * Dynamic loss scaling for fp16 (Micikevicius et al., "Mixed Precision Training", ICLR 2018), with the constants of
 * PyTorch's GradScaler.
 *
 * fp16 rounds values below 6e-8 to 0, and many gradients are that small. So the backward pass starts from a large scale
 * instead of 1, and its results are divided by that scale in fp32. If a gradient overflows, the same batch is computed
 * again with half the scale. Unlike GradScaler, this skips no batch.
 */
export interface LossScaling {
  /** The next step's scale. It is a power of two, so scaling rounds nothing. It is 1 unless the precision is fp16. */
  readonly scale: number;
  /** Records that a step was applied with this scale, which is lower than `scale` after an overflow. */
  applied(scale: number): void;
  /** Takes the scale from a state that was just written into the variables. */
  restored(tensors: TrainerState['tensors']): void;
}

/** The scale is a variable of the optimizer state, so checkpoints, state transfer and replica hashes include it. */
export const LOSS_SCALING = 'optimizer/loss-scaling';

/** The variable's initial value: the scale, and the number of steps applied since it last changed. */
export const INITIAL_SCALING: readonly [scale: number, steps: number] = [2 ** 16, 0];
/** The scale doubles after this many steps without an overflow. */
const GROWTH_INTERVAL = 2_000;
/** Without a limit, gradients that never overflow would let the scale grow beyond fp32's range. */
const MAX_SCALE = 2 ** 24;

/** @param variable - It is undefined if the precision needs no loss scale. */
export function lossScaling(variable: Variable | undefined): LossScaling {
  if (variable === undefined) return { scale: 1, applied: () => undefined, restored: () => undefined };
  let [scale, steps] = INITIAL_SCALING;
  return {
    get scale() {
      return scale;
    },
    applied(used) {
      steps = used === scale ? steps + 1 : 1;
      scale = used;
      if (steps === GROWTH_INTERVAL) [scale, steps] = [Math.min(2 * scale, MAX_SCALE), 0];
      variable.write(Float32Array.of(scale, steps));
    },
    restored(tensors) {
      [scale = NaN, steps = NaN] = tensors.get(LOSS_SCALING)?.values ?? [];
      // A corrupt file could hold an infinite scale, which halving would never reduce.
      scale = Math.min(scale, MAX_SCALE);
    },
  };
}

/** Returns the same value, but with its gradient multiplied by the scale. */
export function withScaledGradient(value: tf.Scalar, scale: tf.Tensor): tf.Scalar {
  const op = tf.customGrad((...args) => ({
    value: tf.clone(args[0] as tf.Scalar),
    gradFunc: (dy: tf.Tensor) => tf.mul(dy, scale),
  }));
  return fp32(() => op(value)) as tf.Scalar;
}

/** Divides a gradient by the scale, in fp32. */
export function unscaled(gradient: tf.Tensor, scale: tf.Tensor): tf.Tensor {
  return fp32(() => tf.mul(gradient, tf.reciprocal(scale)));
}
