import * as tf from '@tensorflow/tfjs-core';
import { dilationBlocks } from './dilation.ts';

type Gradient = Omit<tf.GradConfig, 'kernelName'>;

/** This holds the gradients that were registered here, so that a second call does not wrap them again. */
const registered = new WeakSet<tf.GradConfig>();

/**
 * Makes tfjs differentiate what PyTorch does: masks and indices are constants, and there are gradients for topk,
 * gatherND, scatterND, flipLeftRight, stridedSlice, depthToSpace, dilated convolutions, tile of any rank, matrix products that broadcast, and einsum of
 * one or two operands. Call it for all backends at once, after importing `@tensorflow/tfjs`.
 *
 * There is still no gradient for an einsum with a label that is repeated or summed alone.
 */
export function registerMissingGradients(): void {
  const register = (kernelName: string, replace: (original?: tf.GradConfig) => Gradient | undefined): void => {
    const original = tf.getGradient(kernelName) as tf.GradConfig | undefined;
    if (original !== undefined && registered.has(original)) return;
    const gradient = replace(original);
    if (gradient === undefined) return;
    const config = { ...gradient, kernelName };
    registered.add(config);
    tf.registerGradient(config);
  };
  for (const [kernelName, gradient] of Object.entries(GRADIENTS)) register(kernelName, () => gradient);
  for (const kernelName of [tf.Conv2D, tf.DepthwiseConv2dNative]) {
    register(kernelName, (original) => original && withDilation(original));
  }
  register(tf.BatchMatMul, (original) => original && withBroadcasting(original));
  detachDiscreteTensors();
}

interface TapeEngine {
  readonly state: { readonly activeTape: { inputs: tf.NamedTensorMap }[] };
  gradients: (this: TapeEngine, f: () => tf.Tensor, xs: tf.Tensor[], ...rest: unknown[]) => unknown;
}

let detachesDiscreteTensors = false;

/**
 * Takes boolean and integer tensors off the tape, so that the backward pass never reaches a comparison or an argmax.
 * Zero gradients for those ops would not do: they turn into NaN behind a square root of 0, and tfjs rejects integer ones.
 */
function detachDiscreteTensors(): void {
  if (detachesDiscreteTensors) return;
  detachesDiscreteTensors = true;
  const prototype = Object.getPrototypeOf(tf.engine()) as TapeEngine;
  const { gradients } = prototype;
  const isFloat = (x: tf.Tensor): boolean => x.dtype !== 'bool' && x.dtype !== 'int32';
  prototype.gradients = function (f, xs, ...rest) {
    const forward = (): tf.Tensor => {
      const y = f();
      // tfjs also lets a caller differentiate a discrete tensor itself, or with respect to one.
      if (!(y instanceof tf.Tensor) || ![y, ...xs].every(isFloat)) return y;
      for (const node of this.state.activeTape) {
        // An optional input is null or undefined.
        const inputs = Object.entries<tf.Tensor | null>(node.inputs);
        node.inputs = Object.fromEntries(inputs.filter(([, x]) => x != null && isFloat(x))) as tf.NamedTensorMap;
      }
      return y;
    };
    return gradients.call(this, forward, xs, ...rest);
  };
}

/** Extends the gradient of a convolution to dilation, for which tfjs allows only a stride of 1. */
function withDilation(undilated: tf.GradConfig): Gradient {
  return {
    ...undilated,
    gradFunc: (dy, saved, attributes) => {
      const { dilations, pad, dataFormat, dimRoundingMode } = attributes as unknown as Partial<tf.Conv2DAttrs>;
      const isDilated = [dilations ?? 1].flat().some((rate) => rate !== 1);
      if (!isDilated || dataFormat === 'NCHW') return undilated.gradFunc(dy, saved, attributes);
      const [x, filter] = saved as [tf.Tensor4D, tf.Tensor4D];
      // A dilated convolution is an ordinary one on each interleaved grid of the input, so the grids move into the
      // batch.
      const { block, paddings, crops } = dilationBlocks(
        tf.backend_util.computeConv2DInfo(x.shape, filter.shape, 1, dilations ?? 1, pad ?? 'valid', dimRoundingMode),
      );
      const gridGradients = undilated.gradFunc(
        // The forward pass crops its output, so the gradient is padded by the same amounts.
        tf.spaceToBatchND(dy as tf.Tensor, block, crops),
        [tf.spaceToBatchND(x, block, paddings), filter],
        { strides: 1, dilations: 1, pad: 'valid', dataFormat: 'NHWC' },
      ) as Record<'x' | 'filter', () => tf.Tensor>;
      return { x: () => tf.batchToSpaceND(gridGradients.x(), block, paddings), filter: gridGradients.filter };
    },
  };
}

/** Sums the gradient of a matrix product over the axes along which an operand was broadcast, as in [B, T, I] · [I, O]. */
function withBroadcasting(plain: tf.GradConfig): Gradient {
  return {
    ...plain,
    gradFunc: (dy, saved, attributes) => {
      const gradients = plain.gradFunc(dy, saved, attributes) as Record<'a' | 'b', () => tf.Tensor>;
      const summedTo = ({ shape }: tf.Tensor, gradient: tf.Tensor): tf.Tensor =>
        tf.util.arraysEqual(shape, gradient.shape)
          ? gradient
          : tf.reshape(tf.sum(gradient, tf.backend_util.getReductionAxes(shape, gradient.shape)), shape);
      const [a, b] = saved as [tf.Tensor, tf.Tensor];
      return { a: () => summedTo(a, gradients.a()), b: () => summedTo(b, gradients.b()) };
    },
  };
}

/** Puts each value of a strided slice back where it was taken from, with zeros between them. */
function stridedSliceGradient(dy: tf.Tensor, shape: number[], attributes: tf.StridedSliceAttrs): tf.Tensor {
  if (dy.size === 0) return tf.zeros(shape);
  const { begin, end, strides } = tf.slice_util.sliceInfo(
    shape,
    attributes.begin,
    attributes.end,
    attributes.strides,
    attributes.beginMask,
    attributes.endMask,
    attributes.ellipsisMask,
    attributes.newAxisMask,
    attributes.shrinkAxisMask,
  );
  let dx = dy;
  shape.forEach((size, axis) => {
    const [first, stop, stride] = [begin[axis], end[axis], strides[axis]] as [number, number, number];
    const [count, step] = [Math.ceil((stop - first) / stride), Math.abs(stride)];
    if (count === size && stride === 1) return;
    // The earlier axes already have their full size. For the slice 1:4:2 of 5 values, the gradient [a, b] is spaced to
    // [a, 0, b, 0], trimmed to [a, 0, b], and padded to [0, a, 0, b, 0].
    const outer = tf.util.sizeFromShape(shape.slice(0, axis));
    const rows = tf.reshape(dx, [outer, count, 1, -1]);
    const ordered = stride < 0 ? tf.reverse(rows, 1) : rows;
    const spaced = step === 1 ? ordered : tf.pad(ordered, [[0, 0], [0, 0], [0, step - 1], [0, 0]]); // prettier-ignore
    const span = (count - 1) * step + 1;
    const before = stride < 0 ? first - span + 1 : first;
    const trimmed = tf.slice(tf.reshape(spaced, [outer, count * step, -1]), [0, 0, 0], [outer, span, -1]);
    dx = tf.pad(trimmed, [[0, 0], [before, size - before - span], [0, 0]]); // prettier-ignore
  });
  return tf.reshape(dx, shape);
}

function spaceToDepth(x_BHWC: tf.Tensor, blockSize: number): tf.Tensor {
  const [batch, height, width, channels] = x_BHWC.shape as [number, number, number, number];
  // With s = blockSize, this is [B · H / s, s, W / s, s · C]. Swapping the middle axes makes each block contiguous.
  const blocks = tf.reshape(x_BHWC, [-1, blockSize, width / blockSize, blockSize * channels]);
  return tf.reshape(tf.transpose(blocks, [0, 2, 1, 3]), [batch, height / blockSize, width / blockSize, -1]);
}

const GRADIENTS: Readonly<Record<string, Gradient>> = {
  // tfjs multiplies by the mask, which turns an infinite gradient of the other branch into NaN.
  [tf.Select]: {
    inputsToSave: ['condition'],
    gradFunc: (dys, saved) => {
      const dy = dys as tf.Tensor;
      const [condition] = saved as [tf.Tensor];
      return {
        condition: () => tf.zeros(condition.shape),
        // tfjs calls the two branches `t` (then) and `e` (else).
        t: () => tf.where(condition, dy, tf.zerosLike(dy)),
        e: () => tf.where(condition, tf.zerosLike(dy), dy),
      };
    },
  },
  // `where` and `broadcastTo` tile. tfjs adds one slice for each copy, which makes B² ops for a scalar and a [B, B] mask.
  [tf.Tile]: {
    inputsToSave: ['x'],
    gradFunc: (dy, saved, attributes) => {
      const [{ shape }] = saved as [tf.Tensor];
      // One axis at a time, the gradient is viewed as [earlier axes, copies, rest] and summed over the copies.
      const sumCopies = (sum: tf.Tensor, copies: number, axis: number): tf.Tensor =>
        copies === 1 ? sum : tf.sum(tf.reshape(sum, [tf.util.sizeFromShape(shape.slice(0, axis)), copies, -1]), 1);
      return { x: () => tf.reshape((attributes['reps'] as number[]).reduce(sumCopies, dy as tf.Tensor), shape) };
    },
  },
  // tfjs fails on a split into one part, whose gradient does not come in a list.
  [tf.SplitV]: {
    gradFunc: (dys, _saved, { axis }) => ({ x: () => tf.concat([dys].flat(), axis as number) }),
  },
  [tf.StridedSlice]: {
    inputsToSave: ['x'],
    gradFunc: (dy, saved, attributes) => {
      const [{ shape }] = saved as [tf.Tensor];
      return { x: () => stridedSliceGradient(dy as tf.Tensor, shape, attributes as unknown as tf.StridedSliceAttrs) };
    },
  },
  [tf.DepthToSpace]: {
    gradFunc: (dy, _saved, { blockSize, dataFormat }) => ({
      x: () =>
        dataFormat === 'NCHW'
          ? tf.transpose(spaceToDepth(tf.transpose(dy as tf.Tensor, [0, 2, 3, 1]), blockSize as number), [0, 3, 1, 2])
          : spaceToDepth(dy as tf.Tensor, blockSize as number),
    }),
  },
  // The values [..., k] were picked from [..., n], so each one's gradient is scattered back to its index.
  [tf.TopK]: {
    inputsToSave: ['x'],
    outputsToSave: [false, true],
    gradFunc: (dys, saved) => {
      const [x, indices] = saved as [tf.Tensor, tf.Tensor];
      const [dy] = dys as tf.Tensor[];
      const width = x.shape[x.rank - 1] ?? 0;
      const oneHot = () => tf.cast(tf.oneHot(tf.cast(indices, 'int32'), width), 'float32');
      return { x: () => tf.sum(tf.mul(oneHot(), tf.expandDims(dy as tf.Tensor, -1)), x.rank - 1) };
    },
  },
  [tf.GatherNd]: {
    inputsToSave: ['params', 'indices'],
    gradFunc: (dy, saved) => {
      const [params, indices] = saved as [tf.Tensor, tf.Tensor];
      return {
        params: () => tf.scatterND(indices, dy as tf.Tensor, params.shape),
        indices: () => tf.zeros(indices.shape),
      };
    },
  },
  [tf.ScatterNd]: {
    inputsToSave: ['indices'],
    gradFunc: (dy, saved) => {
      const [indices] = saved as [tf.Tensor];
      return {
        updates: () => tf.gatherND(dy as tf.Tensor, indices),
        indices: () => tf.zeros(indices.shape),
      };
    },
  },
  [tf.FlipLeftRight]: {
    gradFunc: (dy) => ({ image: () => tf.image.flipLeftRight(dy as tf.Tensor4D) }),
  },
  // For 'ab,bc->ac', the gradient of the first operand is the einsum 'ac,bc->ab' of dy and the second one.
  [tf.Einsum]: {
    saveAllInputs: true,
    gradFunc: (dy, saved, attributes) => {
      const [left, output = ''] = (attributes['equation'] as string).replaceAll(' ', '').split('->');
      const operands = (left ?? '').split(',');
      return Object.fromEntries(
        operands.map((labels, index) => [
          String(index),
          () => {
            const others = operands.filter((_, other) => other !== index);
            assertDifferentiable(labels, [output, ...others], attributes['equation'] as string);
            const tensors = [dy as tf.Tensor, ...saved.filter((_, other) => other !== index)];
            return tf.einsum(`${[output, ...others].join(',')}->${labels}`, ...tensors);
          },
        ]),
      );
    },
  },
};

function assertDifferentiable(labels: string, otherLabels: readonly string[], equation: string): void {
  const isDifferentiable =
    otherLabels.length <= 2 &&
    new Set(labels).size === labels.length &&
    [...labels].every((label) => otherLabels.some((other) => other.includes(label)));
  if (!isDifferentiable) {
    throw new Error(
      `Cannot compute gradient: gradient function not found for Einsum of '${equation}', which repeats a label or sums one alone.`,
    );
  }
}
