import { fp32 } from '@circlet/ops';
import type { Variable } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import type { TrainerState } from '../trainer.ts';

/**
 * Dynamic loss scaling (Micikevicius et al., "Mixed Precision Training", ICLR 2018), with the constants of PyTorch's GradScaler.
 *
 * In fp16 what is below 6e-8 is 0, and many gradients are. So the backward pass begins with a large scale instead of 1, by which its
 * results are divided in fp32. Where the scale is too large, some gradient is not finite; the same batch is then computed again with
 * half of it, so that none is lost.
 */
export interface LossScaling {
  /** For the next step: a power of two, so that multiplying and dividing by it round nothing. 1 where the precision needs none. */
  readonly scale: number;
  /** A step was applied whose gradients were finite with this scale: that of before, or a smaller one. */
  applied(scale: number): void;
  /** The variable has these values now. */
  restored(tensors: TrainerState['tensors']): void;
}

/** With the optimiser's state: so it goes into checkpoints, to workers that join, and through the audit of replicas. */
export const LOSS_SCALING = 'optimizer/loss-scaling';

/** Of the variable: the scale, and how many steps were applied with it since it last changed. */
export const FIRST_SCALING: readonly [scale: number, steps: number] = [2 ** 16, 0];
const GROWTH_INTERVAL = 2_000;
/** Where no gradient is ever large, the scale would leave fp32's range in the end. */
const LARGEST_SCALE = 2 ** 24;

/** @param variable undefined: the precision needs no scale */
export function lossScaling(variable: Variable | undefined): LossScaling {
  if (variable === undefined) return { scale: 1, applied: () => undefined, restored: () => undefined };
  let [scale, steps] = FIRST_SCALING;
  return {
    get scale() {
      return scale;
    },
    applied(used) {
      steps = used === scale ? steps + 1 : 1;
      scale = used;
      if (steps === GROWTH_INTERVAL) [scale, steps] = [Math.min(2 * scale, LARGEST_SCALE), 0];
      variable.write(Float32Array.of(scale, steps));
    },
    restored(tensors) {
      [scale = NaN, steps = NaN] = tensors.get(LOSS_SCALING)?.values ?? [];
      scale = Math.min(scale, LARGEST_SCALE); // Half of infinity is no less: a file may say anything.
    },
  };
}

/** The value as it is; its gradient times the scale. */
export function withScaledGradient(value: tf.Scalar, scale: tf.Tensor): tf.Scalar {
  const op = tf.customGrad((...args) => ({
    value: tf.clone(args[0] as tf.Scalar),
    gradFunc: (dy: tf.Tensor) => tf.mul(dy, scale),
  }));
  return fp32(() => op(value)) as tf.Scalar;
}

/** The gradient in fp32, without the scale. */
export function unscaled(gradient: tf.Tensor, scale: tf.Tensor): tf.Tensor {
  return fp32(() => tf.mul(gradient, tf.reciprocal(scale)));
}
