import { clamp, gelu, geluTanh, hardSwish, relu, silu, softmax } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { attribute, type Op, type OpTable } from '../op.ts';
import { isConstant, numbersOf, tensorOf, valueOf } from '../value.ts';
import { combine, mapValue, onEqualShapes, unary } from './elementwise.ts';
import { alongLastAxis } from './reductions.ts';
import { reshape } from './shapes.ts';

function elu(x: tf.Tensor, alpha: number): tf.Tensor {
  return tf.where(tf.greater(x, 0), x, tf.mul(tf.elu(x), alpha));
}

/** Before op set 13, a softmax takes its axis and all later ones together. */
function softmaxOp(overLastAxis: (x: tf.Tensor) => tf.Tensor): Op {
  return {
    run([x], node) {
      if (node.opset >= 13) return alongLastAxis(x, attribute(node, 'axis', -1), overLastAxis);
      const outer = x.shape.slice(0, attribute(node, 'axis', 1));
      return reshape(valueOf(overLastAxis(tf.reshape(tensorOf(x), [...outer, -1]))), x.shape);
    },
  };
}

export const ACTIVATION_OPS: OpTable = {
  Relu: unary((x) => relu(x)),
  LeakyRelu: unary((x, node) => tf.leakyRelu(x, attribute(node, 'alpha', 0.01))),
  Elu: unary((x, node) => elu(x, attribute(node, 'alpha', 1))),
  Selu: unary((x, node) => tf.mul(elu(x, attribute(node, 'alpha', 1.6732632)), attribute(node, 'gamma', 1.050701))),
  Celu: unary((x, node) => tf.mul(tf.elu(tf.div(x, attribute(node, 'alpha', 1))), attribute(node, 'alpha', 1))),
  Gelu: unary((x, node) => (attribute(node, 'approximate', 'none') === 'tanh' ? geluTanh(x) : gelu(x))),
  Swish: unary((x, node) => {
    const alpha = attribute(node, 'alpha', 1);
    return alpha === 1 ? silu(x) : tf.mul(x, tf.sigmoid(tf.mul(x, alpha)));
  }),
  Mish: unary((x) => tf.mul(x, tf.tanh(tf.softplus(x)))),
  Softsign: unary((x) => tf.div(x, tf.add(tf.abs(x), 1))),
  HardSwish: unary((x) => hardSwish(x)),
  HardSigmoid: unary((x, node) =>
    clamp(tf.add(tf.mul(x, attribute(node, 'alpha', 0.2)), attribute(node, 'beta', 0.5)), 0, 1),
  ),
  Clip: {
    constantInputs: [1, 2],
    run([x, ...limits], node) {
      const [min, max] = limits;
      const hasComputedLimit = limits.some((limit) => limit !== undefined && !isConstant(limit));
      if (x.dtype !== 'float32' || hasComputedLimit) {
        // `combine` applies an elementwise op, and skips a limit that is absent.
        const atLeastMin = combine([x, min], onEqualShapes(tf.maximum));
        return combine([atLeastMin, max], onEqualShapes(tf.minimum));
      }
      // Before op set 11, the limits are attributes.
      const [low = attribute(node, 'min', -Infinity)] = min === undefined ? [] : numbersOf(min);
      const [high = attribute(node, 'max', Infinity)] = max === undefined ? [] : numbersOf(max);
      return mapValue(x, (tensor) => clamp(tensor, low, high));
    },
  },
  Softmax: softmaxOp(softmax),
  LogSoftmax: softmaxOp((x) => tf.logSoftmax(x)),
};
