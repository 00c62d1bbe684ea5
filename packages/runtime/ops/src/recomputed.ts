import * as tf from '@tensorflow/tfjs-core';

/** A backend that compiles graphs adds this method to tfjs's interface. */
export interface RecomputingBackend {
  /** Runs `body`. Once the backward pass calls `begin`, ops read recomputed copies of its activations. */
  recomputedScope<X extends tf.Tensor>(body: () => X): { readonly result: X; begin(gradient: tf.Tensor): void };
}

/**
 * Activation checkpointing, like `torch.utils.checkpoint`. The backward pass computes the activations of `body` again
 * instead of keeping them, which saves memory and gives the same bits. It changes nothing outside a compiled graph.
 */
export function recomputed<X extends tf.Tensor>(body: () => X): X {
  const backend = tf.backend() as Partial<RecomputingBackend>;
  if (backend.recomputedScope === undefined) return body();
  const { result, begin } = backend.recomputedScope(body);
  // This identity op only tells the backend when the backward pass has reached the result.
  const marked = tf.customGrad((...args) => ({
    value: tf.clone(args[0] as tf.Tensor),
    gradFunc: (dy: tf.Tensor) => {
      begin(dy);
      return tf.clone(dy);
    },
  }));
  return marked(result) as X;
}
