import * as tf from '@tensorflow/tfjs-core';

/** A backend that can compile several ops into one kernel adds this method to tfjs's interface. */
interface FusingBackend {
  fusibleScope<T>(body: () => T): T;
}

/**
 * Marks the ops of `body` as a group that XLA may fuse into a few kernels. It has an effect only in a graph that is
 * compiled with `xla: true`, as training steps on a GPU are by default. A gradient that is taken outside of `body` is
 * not marked.
 */
export function fusible<T>(body: () => T): T {
  const backend = tf.backend() as Partial<FusingBackend>;
  return backend.fusibleScope === undefined ? body() : backend.fusibleScope(body);
}
