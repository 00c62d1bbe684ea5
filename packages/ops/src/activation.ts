import * as tf from '@tensorflow/tfjs-core';
import { compiledLayer, fusedLayer, fusible } from './fusible.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

// Each `KernelDefinition` is like a `torch.autograd.Function`. `composed` is its forward pass from tfjs ops, unless the
// backend has a faster kernel of that name. `fusible` marks ops that the XLA compiler may fuse.

/**
 * PReLU: max(x, 0) + α · min(x, 0), with one α for each channel (He et al. 2015).
 *
 * @param x - A tensor of rank 2 or 4, with channels last.
 * @param alpha_C - The slope for negative values.
 */
export function prelu<X extends tf.Tensor>(x: X, alpha_C: tf.Tensor1D): X {
  return runKernel(PRELU, { x, alpha: alpha_C })[0] as X;
}

function preluForward(x: tf.Tensor, alpha_C: tf.Tensor): tf.Tensor[] {
  const zero = tf.scalar(0);
  return [tf.add(tf.maximum(x, zero), tf.mul(alpha_C, tf.minimum(x, zero)))];
}

const PRELU: KernelDefinition<'x' | 'alpha'> = {
  name: 'CircletPrelu',
  composed: ({ x, alpha }) =>
    compiledLayer({ name: 'prelu', inputs: [x, alpha], feedsProducts: true, body: preluForward }) ??
    fusible(() => preluForward(x, alpha)),
  gradient: {
    inputsToSave: ['x', 'alpha'],
    // This takes three passes over memory, where tfjs's own gradient takes seven. XLA's CPU kernel for it is slower.
    gradFunc: (dys, saved) => {
      const [x, alpha] = saved as [tf.Tensor, tf.Tensor];
      const dy = firstGradient(dys);
      const axes = Array.from({ length: x.rank - 1 }, (_, axis) => axis);
      const [dx, dAlpha] = fusible((): [tf.Tensor, tf.Tensor] => [
        tf.tidy(() => tf.where(tf.greater(x, 0), dy, tf.mul(dy, alpha))),
        tf.tidy(() => tf.sum(tf.mul(dy, tf.minimum(x, 0)), axes)),
      ]);
      return { x: () => dx, alpha: () => dAlpha };
    },
  },
};

/** Returns max(x, 0). Its gradient takes one pass over memory, where that of `tf.relu` takes eight, all in float32. */
export function relu<X extends tf.Tensor>(x: X): X {
  return runKernel(RELU, { x })[0] as X;
}

const RELU: KernelDefinition<'x'> = {
  name: 'CircletRelu',
  composed: ({ x }) => [tf.relu(x)],
  gradient: {
    // The output shows where the input was positive, and the next layer keeps it anyway.
    outputsToSave: [true],
    gradFunc: (dys, saved) => {
      const [y] = saved as [tf.Tensor];
      return { x: () => runKernel(RELU_GRADIENT, { dy: firstGradient(dys), y })[0] as tf.Tensor };
    },
  },
};

const RELU_GRADIENT: KernelDefinition<'dy' | 'y'> = {
  name: 'CircletReluGradient',
  composed: ({ dy, y }) => [tf.where(tf.greater(y, 0), dy, tf.zerosLike(dy))],
};

/** The exact GELU, x · Φ(x), where Φ is the normal distribution function. It is computed in float32 in every precision. */
export function gelu<X extends tf.Tensor>(x: X): X {
  return runKernel(GELU, { x })[0] as X;
}

function normalDistribution(x: tf.Tensor): tf.Tensor {
  return tf.mul(tf.add(tf.erf(tf.mul(x, Math.SQRT1_2)), 1), 0.5);
}

function geluGradient(dy: tf.Tensor, x: tf.Tensor): tf.Tensor[] {
  const density = tf.mul(tf.exp(tf.mul(tf.square(x), -0.5)), 1 / Math.sqrt(2 * Math.PI));
  return [tf.mul(dy, tf.add(normalDistribution(x), tf.mul(x, density)))];
}

const GELU: KernelDefinition<'x'> = {
  name: 'CircletGelu',
  composed: (inputs) =>
    fusedLayer({
      name: 'gelu',
      inputs: [inputs.x],
      feedsProducts: true,
      body: (x) => [tf.mul(normalDistribution(x), x)],
    }),
  gradient: {
    inputsToSave: ['x'],
    gradFunc: (dys, saved) => {
      const inputs = [firstGradient(dys), ...saved];
      return {
        x: () => fusedLayer({ name: 'gelu_gradient', inputs, feedsProducts: true, body: geluGradient })[0] as tf.Tensor,
      };
    },
  },
};
