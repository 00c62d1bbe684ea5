import { numElements } from '@circlet/common/values';
import {
  batchNormInference,
  batchNormTraining,
  dropout,
  fp32,
  layerNorm,
  layerSeed,
  prelu,
  usesBatchStatistics,
} from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { attribute, type OpTable } from '../op.ts';
import { aligned, isConstant, numbersOf, tensorOf, type Value, valueOf } from '../value.ts';
import { mapRows } from './products.ts';
import { reshape } from './shapes.ts';

// A `Value` has ONNX's shape, but may be stored with its axes in another `order`, like PyTorch's `channels_last`.
// `tensorOf` unwraps it in a given order, `aligned` unwraps several in a common one, and `valueOf` wraps a tensor.
// Shapes: B = batch, P = positions, C = channels, G = groups, K = the channels of a group, M = rows, D = features.

/** Normalization layers, PReLU and dropout. The mode decides whether they train, whichever mode the file was exported in. */
export const LAYER_OPS: OpTable = {
  BatchNormalization: {
    run([x, ...others], node) {
      const [scale_C, offset_C, mean_C, variance_C] = (others as Value[]).map((each) => tensorOf(each)) as Vectors;
      const { mode } = node;
      const [, , , meanName = '', varianceName = ''] = node.inputs;
      const epsilon = attribute(node, 'epsilon', 1e-5);
      return mapChannelsLast(x, (stored) => {
        const hasSupportedRank = stored.rank === 2 || stored.rank === 4;
        const input = hasSupportedRank ? stored : tf.reshape(stored, [-1, scale_C.size]);
        const runningMean = others[2] as Value;
        // Running statistics that are constants of the graph cannot be updated, so such a layer stays frozen.
        if (!usesBatchStatistics(mode, meanName) || isConstant(runningMean)) {
          return batchNormInference(input, scale_C, offset_C, mean_C, variance_C, { epsilon });
        }
        const synchronised = mode.batchNorm === 'synchronised';
        const { y, mean, variance } = batchNormTraining(input, scale_C, offset_C, { epsilon, synchronised });
        mode.recordStatistics?.({ buffer: meanName, value: mean }, { buffer: varianceName, value: variance });
        return y;
      });
    },
  },
  InstanceNormalization: {
    run: ([x, scale, offset], node) =>
      groupNorm(x, scale, offset as Value, x.shape[1] as number, attribute(node, 'epsilon', 1e-5)),
  },
  GroupNormalization: {
    run: ([x, scale, offset], node) =>
      groupNorm(x, scale, offset as Value, attribute(node, 'num_groups', 1), attribute(node, 'epsilon', 1e-5)),
  },
  LayerNormalization: {
    run([x, scale, offset], node) {
      const axis = attribute(node, 'axis', -1);
      const normalizedShape = x.shape.slice(axis);
      const size = numElements(normalizedShape);
      const vector = (value: Value): tf.Tensor1D =>
        tf.reshape(
          numElements(value.shape) === size ? tensorOf(value) : tf.broadcastTo(tensorOf(value), normalizedShape),
          [size],
        );
      const offset_D = offset === undefined ? tf.zeros<tf.Rank.R1>([size]) : vector(offset);
      const normalise = (x_MD: tf.Tensor2D): tf.Tensor2D =>
        layerNorm(x_MD, vector(scale), offset_D, attribute(node, 'epsilon', 1e-5));
      // `mapRows` flattens all axes but the last into rows, applies the function, and restores them.
      if (normalizedShape.length === 1) return mapRows(x, normalise);
      return reshape(mapRows(reshape(x, [...x.shape.slice(0, axis), size]), normalise), x.shape);
    },
  },
  PRelu: {
    run([x, slope], { opset }) {
      // Before op set 7, a vector of slopes lies along the channels.
      const channelShape = [numElements(slope.shape), ...x.shape.slice(2).fill(1)];
      const { tensors, order } = aligned([x, opset < 7 ? reshape(slope, channelShape) : slope]);
      const [input, slopes] = tensors as [tf.Tensor, tf.Tensor];
      const isPerChannel = slopes.size === input.shape.at(-1) && slopes.size === slopes.shape.at(-1);
      const y = isPerChannel
        ? prelu(input, tf.reshape(slopes, [slopes.size]))
        : tf.add(tf.relu(input), tf.mul(slopes, tf.minimum(input, 0)));
      return valueOf(y, order);
    },
  },
  Dropout: {
    constantInputs: [1, 2],
    run([x, ratio], node) {
      const [rate = 0] =
        (ratio as Value | undefined) === undefined ? [attribute(node, 'ratio', 0.5)] : numbersOf(ratio);
      const { training, dropoutSeed } = node.mode;
      let y = tensorOf(x, x.order);
      if (training && rate !== 0) {
        if (dropoutSeed === undefined) throw new Error('training needs a dropoutSeed');
        y = dropout(y, { rate, seed: layerSeed(dropoutSeed, node.index) });
      }
      // PyTorch's exporters name the mask but never read it, so it is supplied only in eval mode, as all true.
      const mask = node.outputs[1] && !node.mode.training ? [valueOf(tf.ones([...x.shape], 'bool'))] : [];
      return [valueOf(y, x.order), ...mask];
    },
  },
};

type Vectors = [tf.Tensor1D, tf.Tensor1D, tf.Tensor1D, tf.Tensor1D];

/** Applies a function that keeps the number of values to `x`, stored with the batch first and the channels last. */
function mapChannelsLast(x: Value, body: (stored: tf.Tensor) => tf.Tensor): Value {
  const order = [0, ...x.order.filter((axis) => axis > 1), 1];
  const stored = tensorOf(x, order);
  return valueOf(tf.reshape(body(stored), stored.shape), order);
}

/** `scale` and `offset` have a value for each channel, or before op set 21 for each group. */
function groupNorm(x: Value, scale: Value, offset: Value, groups: number, epsilon: number): Value {
  const [batch = 1, channels = 1] = x.shape;
  const byGroup = (vector: Value): tf.Tensor => tf.reshape(tensorOf(vector), [groups, -1]);
  const normalise = (stored: tf.Tensor): tf.Tensor => {
    const x_BPGK = tf.reshape(stored, [batch, -1, groups, channels / groups]);
    const centred_BPGK = tf.sub(x_BPGK, tf.mean(x_BPGK, [1, 3], true));
    const inverseStd_B1G1 = tf.rsqrt(tf.add(tf.mean(tf.square(centred_BPGK), [1, 3], true), epsilon));
    return tf.add(tf.mul(centred_BPGK, tf.mul(inverseStd_B1G1, byGroup(scale))), byGroup(offset));
  };
  return mapChannelsLast(x, (stored) => fp32(() => normalise(stored)));
}
