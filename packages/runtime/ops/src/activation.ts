import * as tf from '@tensorflow/tfjs-core';
import { channelSums } from './channel-sums.ts';
import { compiledLayer, fusedLayer, type FusedLayer, fusedPreluGradient } from './fusible.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

// Each `KernelDefinition` is like a `torch.autograd.Function`. `composed` is its forward pass from tfjs ops, unless the
// backend has a faster kernel of that name. `compiledLayer` runs
// `body` as one CPU kernel or returns null, and `fusedLayer` tries that first and falls back to separate ops.
// `feedsProducts` allows a 16-bit result, because matrix products read it.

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
    preluForward(x, alpha),
  gradient: {
    inputsToSave: ['x', 'alpha'],
    gradFunc: (dys, saved) => {
      const [x, alpha] = saved as [tf.Tensor, tf.Tensor];
      const dy = firstGradient(dys);
      const onePass = (name: string, body: FusedLayer['body']): tf.Tensor =>
        (compiledLayer({ name, inputs: [dy, x, alpha], feedsProducts: true, body }) ??
          body(dy, x, alpha))[0] as tf.Tensor;
      const [dx, dAlpha] = fusedPreluGradient(dy, x, alpha) ?? [
        tf.tidy(() => onePass('prelu_gradient', (dy, x, alpha) => [tf.where(tf.greater(x, 0), dy, tf.mul(dy, alpha))])),
        tf.tidy(() => channelSums(onePass('prelu_slope_terms', (dy, x) => [tf.mul(dy, tf.minimum(x, 0))]))),
      ];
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

type Activation = <X extends tf.Tensor>(x: X) => X;

/**
 * Defines an activation whose forward and backward passes are each one fused layer, and which keeps only its input for
 * the backward pass. It is computed in float32 in every precision.
 */
function activation(
  title: string,
  forward: (x: tf.Tensor) => tf.Tensor,
  derivative: (x: tf.Tensor) => tf.Tensor,
): Activation {
  const name = title.toLowerCase();
  const definition: KernelDefinition<'x'> = {
    name: `Circlet${title}`,
    composed: (inputs) => fusedLayer({ name, inputs: [inputs.x], feedsProducts: true, body: (x) => [forward(x)] }),
    gradient: {
      inputsToSave: ['x'],
      gradFunc: (dys, saved) => {
        const body = (dy: tf.Tensor, x: tf.Tensor): tf.Tensor[] => [tf.mul(dy, derivative(x))];
        const layer = { name: `${name}_gradient`, inputs: [firstGradient(dys), ...saved], feedsProducts: true, body };
        return { x: () => fusedLayer(layer)[0] as tf.Tensor };
      },
    },
  };
  return <X extends tf.Tensor>(x: X) => runKernel(definition, { x })[0] as X;
}

function normalCdf(x: tf.Tensor): tf.Tensor {
  return tf.mul(tf.add(tf.erf(tf.mul(x, Math.SQRT1_2)), 1), 0.5);
}

/** The exact GELU, x · Φ(x), where Φ is the normal distribution function. */
export const gelu: Activation = activation(
  'Gelu',
  (x) => tf.mul(normalCdf(x), x),
  (x) => {
    const density = tf.mul(tf.exp(tf.mul(tf.square(x), -0.5)), 1 / Math.sqrt(2 * Math.PI));
    return tf.add(normalCdf(x), tf.mul(x, density));
  },
);

/** Returns x · √(8 / π) · (1 + cubic · x²). */
function geluCubic(x: tf.Tensor, cubic: number): tf.Tensor {
  return tf.mul(tf.mul(x, Math.sqrt(8 / Math.PI)), tf.add(tf.mul(tf.square(x), cubic), 1));
}

/** Returns the derivative of x · sigmoid(u), given u and x · du/dx. */
function gatedDerivative(u: tf.Tensor, scaledSlope: tf.Tensor): tf.Tensor {
  const gate = tf.sigmoid(u);
  return tf.mul(gate, tf.add(tf.mul(scaledSlope, tf.sub(1, gate)), 1));
}

/** GELU with `approximate='tanh'`. It uses that (1 + tanh(u)) / 2 = sigmoid(2u). */
export const geluTanh: Activation = activation(
  'GeluTanh',
  (x) => tf.mul(x, tf.sigmoid(geluCubic(x, 0.044715))),
  // For u = k · (x + c · x³), x · du/dx = k · (x + 3c · x³).
  (x) => gatedDerivative(geluCubic(x, 0.044715), geluCubic(x, 3 * 0.044715)),
);

/** SiLU or Swish: x · sigmoid(x). */
export const silu: Activation = activation(
  'Silu',
  (x) => tf.mul(x, tf.sigmoid(x)),
  (x) => gatedDerivative(x, x),
);

/** x · relu6(x + 3) / 6, as `torch.nn.Hardswish`. */
export const hardSwish: Activation = activation(
  'HardSwish',
  (x) => tf.mul(x, tf.mul(tf.relu6(tf.add(x, 3)), 1 / 6)),
  (x) => {
    // The derivative is 0 up to −3, then x / 3 + 1 / 2, and 1 from 3 on.
    const mask = (condition: tf.Tensor): tf.Tensor => tf.cast(condition, 'float32');
    return tf.add(tf.mul(mask(tf.less(tf.abs(x), 3)), tf.add(tf.mul(x, 1 / 3), 0.5)), mask(tf.greaterEqual(x, 3)));
  },
);

/** Limits float32 values to a range, as `torch.clamp`. ReLU6 is `clamp(x, 0, 6)`. */
export function clamp<X extends tf.Tensor>(input: X, min: number, max: number): X {
  return activation(
    `Clamp${min}To${max}`,
    (x) => tf.minimum(tf.maximum(x, min), max),
    (x) => tf.cast(tf.logicalAnd(tf.greaterEqual(x, min), tf.lessEqual(x, max)), 'float32'),
  )(input);
}
