import * as tf from '@tensorflow/tfjs-core';
import { type KernelDefinition, runKernel } from './kernel.ts';

/**
 * Returns x without its gradient, like PyTorch's `detach`. If the loss depends on a parameter only through such
 * results, tfjs reports that the parameter has no gradient.
 *
 * @example
 * const norms = stopGradient(tf.norm(tf.ones([4, 8]), 2, 1));
 */
export function stopGradient<X extends tf.Tensor>(x: X): X {
  // tfjs records no op that runs inside a forward function, and an op without inputs passes no gradient on.
  // `customGrad` would instead add zeros to the other paths. The method is private only in tfjs's type declarations.
  const engine = tf.engine() as unknown as { runKernelFunc(parameters: ForwardOnly): tf.Tensor };
  return engine.runKernelFunc({
    forwardFunc: () => runKernel(STOP_GRADIENT, { x })[0] as tf.Tensor,
    inputs: {},
    backwardsFunc: () => ({}),
  }) as X;
}

interface ForwardOnly {
  readonly forwardFunc: () => tf.Tensor;
  readonly inputs: Record<string, never>;
  readonly backwardsFunc: () => Record<string, never>;
}

const STOP_GRADIENT: KernelDefinition<'x'> = {
  name: 'CircletStopGradient',
  composed: ({ x }) => [tf.clone(x)],
};
