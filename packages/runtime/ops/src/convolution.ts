import * as tf from '@tensorflow/tfjs-core';
import { dilationBlocks } from './dilation.ts';
import { OpInputError } from './errors.ts';
import { composite, firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

export interface Conv2dOptions {
  readonly stride: number;
  /** The zeros on every side, as in PyTorch, or one of TensorFlow's two rules. */
  readonly padding: number | 'same' | 'valid';
  /** As in PyTorch: the filter is [H, W, C / groups, O], and `groups` = C is a depthwise convolution. Default 1. */
  readonly groups?: number;
  /** The spacing of the filter's cells, for both axes or as [height, width]. Default 1. */
  readonly dilation?: number | readonly [number, number];
}

/**
 * A two-dimensional convolution without bias, with channels last.
 *
 * Numeric padding becomes SAME where the two are equal (stride 1 and half the filter), and otherwise a separate pad
 * before VALID. TensorFlow's EXPLICIT padding leaves oneDNN's fast path (10 times slower in bf16), and tfjs cannot
 * differentiate it.
 *
 * @throws OpInputError for a negative or fractional padding, stride or dilation
 */
export function conv2d(x_BHWC: tf.Tensor4D, filter_HWIO: tf.Tensor4D, options: Conv2dOptions): tf.Tensor4D {
  const { stride, padding, groups = 1, dilation = 1 } = options;
  if (groups !== 1) assertGroupsFit(x_BHWC, filter_HWIO, groups);
  const convolve = groups === 1 ? convolveDense : convolveGroups;
  if (!Number.isInteger(stride) || stride < 1) {
    throw new OpInputError('conv2d', `expected a stride of 1 or more, got ${stride}`);
  }
  if (typeof padding === 'number' && (!Number.isInteger(padding) || padding < 0)) {
    throw new OpInputError('conv2d', `expected padding of 0 or more cells, got ${padding}`);
  }
  const dilations: [number, number] = typeof dilation === 'number' ? [dilation, dilation] : [...dilation];
  if (dilations.some((rate) => rate !== 1)) return convolveDilated(x_BHWC, filter_HWIO, dilations, options);
  if (typeof padding === 'string') {
    return convolve(x_BHWC, filter_HWIO, stride, padding);
  }
  const [height, width] = filter_HWIO.shape;
  if (stride === 1 && 2 * padding === height - 1 && 2 * padding === width - 1) {
    return convolve(x_BHWC, filter_HWIO, 1, 'same');
  }
  return convolve(padded(x_BHWC, padding), filter_HWIO, stride, 'valid');
}

/** Pads every side of each image with zeros. */
function padded(x_BHWC: tf.Tensor4D, padding: number): tf.Tensor4D {
  const sides: [number, number] = [padding, padding];
  return padding === 0 ? x_BHWC : tf.pad4d(x_BHWC, [[0, 0], sides, sides, [0, 0]]);
}

function convolveDilated(
  x: tf.Tensor4D,
  filter: tf.Tensor4D,
  dilations: [number, number],
  { stride, padding, groups = 1 }: Conv2dOptions,
): tf.Tensor4D {
  if (!dilations.every((rate) => Number.isInteger(rate) && rate >= 1)) {
    throw new OpInputError('conv2d', `expected a dilation of 1 or more, got ${dilations.join(' × ')}`);
  }
  // A dilated convolution is an ordinary one on each interleaved grid of the input, so the grids move into the batch.
  // `composite` just runs the function below, except in a model export, which records it as one named op.
  return composite(EXPORT_CONV2D, { x, filter }, { stride, padding, dilations }, () => {
    const info = tf.backend_util.computeConv2DInfo(x.shape, filter.shape, stride, dilations, padding, 'floor');
    const { block, paddings, crops } = dilationBlocks(info);
    const grids = conv2d(tf.spaceToBatchND(x, block, paddings), filter, { stride: 1, padding: 'valid', groups });
    const y = tf.batchToSpaceND(grids, block, crops);
    return stride === 1 ? y : (tf.stridedSlice(y, [0, 0, 0, 0], y.shape, [1, stride, stride, 1]) as tf.Tensor4D);
  });
}

function convolveDense(x: tf.Tensor4D, filter: tf.Tensor4D, stride: number, padding: 'same' | 'valid'): tf.Tensor4D {
  return runKernel(CONV2D, { x, filter }, { stride, padding })[0] as tf.Tensor4D;
}

function assertGroupsFit(x_BHWC: tf.Tensor4D, { shape }: tf.Tensor4D, groups: number): void {
  const [, , inputsPerGroup, numOut] = shape;
  if (Number.isInteger(groups) && inputsPerGroup * groups === x_BHWC.shape[3] && numOut % groups === 0) return;
  throw new OpInputError(
    'conv2d',
    `${groups} groups do not fit ${x_BHWC.shape[3]} channels and a filter of [${shape.join(', ')}]`,
  );
}

/** Only the backend that exports a model has this kernel. It records a grouped or dilated convolution as one op. */
const EXPORT_CONV2D = 'CircletGroupedConv2d';

/**
 * tfjs has no grouped convolution. A depthwise one applies each input channel to all outputs of its group, and a sum over the group's
 * input channels finishes the job.
 */
function convolveGroups(x: tf.Tensor4D, filter: tf.Tensor4D, stride: number, padding: 'same' | 'valid'): tf.Tensor4D {
  if (tf.getKernel(EXPORT_CONV2D, tf.getBackend()) !== undefined) {
    return tf.engine().runKernel(EXPORT_CONV2D, { x, filter }, { stride, padding });
  }
  const [height, width, inputsPerGroup, numOut] = filter.shape;
  const groups = x.shape[3] / inputsPerGroup;
  const outputsPerGroup = numOut / groups;
  // With G groups of I inputs and O outputs each, the filter goes from [H, W, I, G · O] to [H, W, G · I, O].
  const byInput =
    inputsPerGroup === 1
      ? filter
      : tf.transpose(tf.reshape(filter, [-1, inputsPerGroup, groups, outputsPerGroup]), [0, 2, 1, 3]);
  const depthwise = tf.reshape<tf.Rank.R4>(byInput, [height, width, x.shape[3], outputsPerGroup]);
  const terms = tf.depthwiseConv2d(x, depthwise, stride, padding);
  if (inputsPerGroup === 1) return terms;
  // The terms are [B, H, W, G · I · O], and the sum is over I.
  const sums = tf.sum(tf.reshape(terms, [-1, inputsPerGroup, outputsPerGroup]), 1);
  return tf.reshape(sums, [terms.shape[0], terms.shape[1], terms.shape[2], numOut]);
}

/** This wraps `tf.conv2d` so that its filter has a gradient on every backend. `composed` is the forward pass. */
const CONV2D: KernelDefinition<'x' | 'filter'> = {
  name: 'CircletConv2d',
  composed: ({ x, filter }, { stride, padding }) => [
    tf.conv2d(x as tf.Tensor4D, filter as tf.Tensor4D, stride as number, padding as 'same' | 'valid'),
  ],
  gradient: {
    inputsToSave: ['x', 'filter'],
    gradFunc: (dys, saved, attributes) => {
      const [x, filter] = saved as [tf.Tensor4D, tf.Tensor4D];
      const dy = firstGradient(dys) as tf.Tensor4D;
      const stride = attributes['stride'] as number;
      const pad = attributes['padding'] as 'same' | 'valid';
      const shared = { strides: [stride, stride], pad, dataFormat: 'NHWC' };
      return {
        x: () => tf.engine().runKernel(tf.Conv2DBackpropInput, { dy, filter }, { ...shared, inputShape: x.shape }),
        filter: () =>
          tf.getKernel(tf.Conv2DBackpropFilter, tf.getBackend()) === undefined
            ? filterGradient(x, dy, filter.shape, stride, pad)
            : tf.engine().runKernel(tf.Conv2DBackpropFilter, { x, dy }, { ...shared, filterShape: filter.shape }),
      };
    },
  },
};

/**
 * Computes the gradient of a convolution's filter on backends that have no kernel for it, such as wasm:
 *
 *     dW[h, w, i, o] = Σ_{b,y,x} X[b, y·s + h, x·s + w, i] · dY[b, y, x, o]
 *
 * This is a convolution of X, with its batch and channel axes swapped, by the filter dY, dilated by the stride s.
 */
function filterGradient(
  x_BHWC: tf.Tensor4D,
  dy_BHWC: tf.Tensor4D,
  filterShape: readonly [number, number, number, number],
  stride: number,
  padding: 'same' | 'valid',
): tf.Tensor4D {
  const [height, width, numIn, numOut] = filterShape;
  const { padInfo } = tf.backend_util.computeConv2DInfo(x_BHWC.shape, [...filterShape], stride, 1, padding);
  const { top, bottom, left, right } = padInfo;
  const padded_BHWC = tf.pad4d(x_BHWC, [[0, 0], [top, bottom], [left, right], [0, 0]]); // prettier-ignore
  const input_IHWB = tf.transpose(padded_BHWC, [3, 1, 2, 0]);
  const filter_HWBO = tf.transpose(dy_BHWC, [1, 2, 0, 3]);
  const output_IHWO = tf.conv2d(input_IHWB, filter_HWBO, 1, 'valid', 'NHWC', stride);
  // If the stride does not divide the input's size, the rows that no window reached make the result larger than the filter.
  const cropped_IHWO = tf.slice4d(output_IHWO, [0, 0, 0, 0], [numIn, height, width, numOut]);
  return tf.transpose(cropped_IHWO, [1, 2, 0, 3]);
}
