import * as tf from '@tensorflow/tfjs-core';

export interface ValueAndGradient<Y extends tf.Tensor> {
  readonly value: Y;
  /** The tensors that `gradient` needs, like `ctx.save_for_backward`. Any others are disposed before it runs. */
  readonly saved: tf.Tensor[];
  /** Maps the gradient of the value to the gradient of each input. */
  readonly gradient: (dy: Y, saved: tf.Tensor[]) => tf.Tensor[];
}

/** Runs `compute` with a custom gradient, like a `torch.autograd.Function`. */
export function withGradient<Y extends tf.Tensor>(inputs: tf.Tensor[], compute: () => ValueAndGradient<Y>): Y {
  const op = tf.customGrad((...args: (tf.Tensor | tf.GradSaveFunc)[]) => {
    const save = args.at(-1) as tf.GradSaveFunc;
    const { value, saved, gradient } = compute();
    save(saved);
    return { value, gradFunc: (dy: tf.Tensor, kept: tf.Tensor[]) => gradient(dy as Y, kept) };
  });
  return op(...inputs) as Y;
}

/** Returns x without a gradient, like `x.detach()`. */
export function detached<X extends tf.Tensor>(x: X): X {
  return withGradient([x], () => ({ value: tf.clone(x), saved: [], gradient: (dy) => [tf.zerosLike(dy)] }));
}

/**
 * Runs `compute` without a gradient, like `torch.no_grad()`. Comparisons need this: they have no gradient function, and
 * tfjs demands one of every op between an input and the loss.
 */
export function noGrad<Y extends tf.Tensor>(inputs: tf.Tensor[], compute: () => Y): Y {
  return withGradient(inputs, () => ({
    value: compute(),
    saved: inputs,
    gradient: (_dy, kept) => kept.map((input) => tf.zerosLike(input)),
  }));
}

/** Converts a float mask to the boolean condition that `tf.where` takes. */
export function asCondition(mask: tf.Tensor): tf.Tensor {
  return noGrad([mask], () => tf.greater(mask, 0));
}
