// A network is exported by tracing it, as in `torch.onnx.export`. These kernels stand in for those of tfjs and compute
// nothing. Each rewrites its op with the few ops of the exported graph: `tf.relu6(x)` becomes minimum(relu(x), 6).
//
// A `GraphValue` is a symbolic tensor. A kernel gets its input named x as `value('x')`, and its options as `attrs`.
// `filled(6)` is a constant, and `select('Greater', a, b, x, y)` is `torch.where(a > b, x, y)`.
// `images` is the network's input, from which a filled or tiled tensor takes its batch size at run time.
import { numElements } from '@circlet/common';
import * as tf from '@tensorflow/tfjs-core';
import {
  assertSupported,
  binary,
  concat,
  filled,
  gather,
  matMul,
  node,
  pad,
  reduce,
  reshape,
  select,
  slice,
  tile,
  transpose,
} from './builders.ts';
import { type Comparison, type Elementwise, type GraphValue, type Reduction, UNARY_OPS } from './graph.ts';
import type { RecordedKernels, Recording } from './kernel-recording.ts';

type Kernel = RecordedKernels[string];

const [ZERO, ONE] = [filled(0), filled(1)];

const unaryKernel =
  (record: (x: GraphValue, attrs: Readonly<Record<string, number>>) => GraphValue): Kernel =>
  ({ value, attrs }) =>
    record(value('x'), attrs as Record<string, number>);

const binaryKernel =
  (kind: Elementwise): Kernel =>
  ({ value }) =>
    binary(kind, value('a'), value('b'));

/** Compares the inputs named `first` and `second`. Passing ZERO, ONE negates the mask: a ≥ b is !(b > a). */
const comparing =
  (comparison: Comparison, first: string, second: string, ifTrue = ONE, ifFalse = ZERO): Kernel =>
  ({ value }) =>
    select(comparison, value(first), value(second), ifTrue, ifFalse);

const reducing =
  (name: Reduction): Kernel =>
  ({ value, attrs }) => {
    const x = value('x');
    return reduce(name, x, axesOf(attrs['axis'] ?? attrs['reductionIndices'], x), attrs['keepDims'] === true);
  };

const relu = (x: GraphValue): GraphValue => node({ kind: 'relu', x }, x.shape);

/** Records tfjs's arithmetic and its ops on shapes, for tensors of any rank. A boolean tensor becomes zeros and ones. */
export const tensorKernels: RecordedKernels = {
  ...Object.fromEntries(UNARY_OPS.map((name) => [name, unaryKernel((x) => node({ kind: 'unary', name, x }, x.shape))])),
  CircletRelu: unaryKernel(relu),
  Relu: unaryKernel(relu),
  Relu6: unaryKernel((x) => binary('minimum', relu(x), filled(6))),
  Sigmoid: unaryKernel((x) => node({ kind: 'sigmoid', x }, x.shape)),
  Square: unaryKernel((x) => binary('multiply', x, x)),
  Rsqrt: unaryKernel((x) => binary('power', x, filled(-0.5))),
  Reciprocal: unaryKernel((x) => binary('divide', ONE, x)),
  ClipByValue: unaryKernel((x, { clipValueMin = 0, clipValueMax = 0 }) =>
    binary('minimum', binary('maximum', x, filled(clipValueMin)), filled(clipValueMax)),
  ),
  Softmax: ({ value }) => node({ kind: 'softmax', x: value('logits') }, value('logits').shape),

  Add: ({ value }) => add(value('a'), value('b')),
  CircletBiasAdd: ({ value }) => add(value('x'), value('bias')),
  AddN: ({ inputs }) => Object.values(inputs).reduce(add),
  Sub: binaryKernel('subtract'),
  Multiply: binaryKernel('multiply'),
  RealDiv: binaryKernel('divide'),
  Maximum: binaryKernel('maximum'),
  Minimum: binaryKernel('minimum'),
  Pow: binaryKernel('power'),
  SquaredDifference: ({ value }) => binary('power', binary('subtract', value('a'), value('b')), filled(2)),

  Greater: comparing('Greater', 'a', 'b'),
  Less: comparing('Greater', 'b', 'a'),
  GreaterEqual: comparing('Greater', 'b', 'a', ZERO, ONE),
  LessEqual: comparing('Greater', 'a', 'b', ZERO, ONE),
  Equal: comparing('Equal', 'a', 'b'),
  NotEqual: comparing('Equal', 'a', 'b', ZERO, ONE),
  LogicalAnd: binaryKernel('minimum'),
  LogicalOr: binaryKernel('maximum'),
  LogicalNot: unaryKernel((x) => binary('subtract', ONE, x)),
  Select: ({ value }) => select('Greater', value('condition'), ZERO, value('t'), value('e')),
  Cast({ value, attrs: { dtype } }) {
    const x = value('x');
    if (dtype === 'bool') return select('Equal', x, ZERO, ZERO, ONE);
    assertSupported(dtype === 'float32' || (x.kind === 'constant' && x.values.every(Number.isInteger)), 'to integers');
    return x;
  },

  Sum: reducing('Sum'),
  Mean: reducing('Mean'),
  Max: reducing('Max'),
  Min: reducing('Min'),
  BatchMatMul({ value, attrs }) {
    const operand = (x: GraphValue, isTransposed: unknown): GraphValue => {
      const axes = [...x.shape.keys()];
      return isTransposed === true ? transpose(x, [...axes.slice(0, -2), ...axes.slice(-2).reverse()]) : x;
    };
    return matMul(operand(value('a'), attrs['transposeA']), operand(value('b'), attrs['transposeB']));
  },
  Einsum: einsum,

  Identity: ({ value }) => value('x'),
  ZerosLike: ({ value, images }) => filledLike(0, value('x').shape, images),
  OnesLike: ({ value, images }) => filledLike(1, value('x').shape, images),
  Fill: ({ attrs, images }) => filledLike(attrs['value'] as number, attrs['shape'] as number[], images),
  Range({ attrs }) {
    const { start, stop, step } = attrs as unknown as tf.RangeAttrs;
    const values = Float32Array.from({ length: Math.ceil((stop - start) / step) }, (_, index) => start + index * step);
    return { kind: 'constant', name: `range_${start}_${stop}_${step}`, shape: [values.length], values };
  },
  Reshape({ value, attrs }) {
    const x = value('x');
    return reshape(x, tf.util.inferFromImplicitShape(attrs['shape'] as number[], numElements(x.shape)));
  },
  ExpandDims: ({ value, attrs }) => expandDims(value('input'), attrs['dim'] as number),
  Transpose: ({ value, attrs }) => transpose(value('x'), attrs['perm'] as number[]),
  Tile: ({ value, attrs, images }) => tile(value('x'), attrs['reps'] as number[], images),
  PadV2({ value, attrs }) {
    assertSupported(attrs['constantValue'] === 0, 'with another value than 0');
    return pad(value('x'), attrs['paddings'] as unknown as [number, number][]);
  },
  Concat: ({ inputs, value, attrs }) => concat(Object.values(inputs), axisOf(attrs['axis'], value('0'))),
  Pack({ inputs, attrs }) {
    const xs = Object.values(inputs).map((x) => expandDims(x, attrs['axis'] as number));
    return concat(xs, axisOf(attrs['axis'], xs[0] as GraphValue));
  },
  Unpack({ value, attrs }) {
    const x = value('value');
    const axis = axisOf(attrs['axis'], x);
    const part = (index: number): GraphValue => reshape(slice(x, axis, index, 1), x.shape.toSpliced(axis, 1));
    return Array.from({ length: x.shape[axis] as number }, (_, index) => part(index));
  },
  SplitV({ value, attrs }) {
    const x = value('x');
    const axis = axisOf(attrs['axis'], x);
    const sizes = tf.backend_util.prepareSplitSize(infoOf(x), attrs['numOrSizeSplits'] as number, axis);
    let end = 0;
    return sizes.map((size) => {
      const begin = end;
      end += size;
      return slice(x, axis, begin, size);
    });
  },
  Slice({ value, attrs }) {
    const x = value('x');
    const { begin: first, size: count } = attrs as unknown as tf.SliceAttrs;
    const [begin, sizes] = tf.slice_util.parseSliceParams(infoOf(x), first, count) as [number[], number[]];
    return sizes.reduce((rest, size, axis) => slice(rest, axis, begin[axis] as number, size), x);
  },
  StridedSlice({ value, attrs }) {
    const x = value('x');
    const given = attrs as unknown as tf.StridedSliceAttrs;
    const { beginMask, endMask, ellipsisMask, newAxisMask, shrinkAxisMask } = given;
    const masks = [beginMask, endMask, ellipsisMask, newAxisMask, shrinkAxisMask] as const;
    const resolved = tf.slice_util.sliceInfo([...x.shape], given.begin, given.end, given.strides, ...masks);
    const { begin, end, strides, finalShape } = resolved;
    const sliced = strides.reduce((rest, step, axis) => {
      const [first, stop] = [begin[axis], end[axis]] as [number, number];
      return slice(rest, axis, first, Math.ceil((stop - first) / step), step);
    }, x);
    return reshape(sliced, finalShape);
  },
  Reverse({ value, attrs }) {
    const x = value('x');
    const flip = (rest: GraphValue, axis: number): GraphValue =>
      slice(rest, axis, (x.shape[axis] as number) - 1, x.shape[axis] as number, -1);
    return axesOf(attrs['dims'], x).reduce(flip, x);
  },
  GatherV2({ value, constant, attrs }) {
    const [x, indices] = [value('x'), constant('indices')];
    const axis = axisOf(attrs['axis'], x);
    assertSupported(attrs['batchDims'] === 0, 'with batchDims');
    return reshape(gather(x, axis, [...indices.values]), x.shape.toSpliced(axis, 1, ...indices.shape));
  },
  DepthToSpace({ value, attrs }) {
    const x = value('x');
    assertSupported(attrs['dataFormat'] === 'NHWC', 'in NCHW');
    const size = attrs['blockSize'] as number;
    const [batch = 0, height = 0, width = 0, depth = 0] = x.shape;
    // With C output channels, [B·H, W, size, size·C] → [B·H, size, W, size·C] → [B, H·size, W·size, C].
    const blocks = transpose(reshape(x, [batch * height, width, size, depth / size]), [0, 2, 1, 3]);
    return reshape(blocks, [batch, height * size, width * size, depth / size ** 2]);
  },
};

/** Adds two values. A per-channel constant is fused into a convolution or linear layer that has no bias yet. */
function add(a: GraphValue, b: GraphValue): GraphValue {
  const layer = a.kind === 'computed' && (a.op.kind === 'linear' || a.op.kind === 'convolution') ? a.op : null;
  if (layer?.bias !== null || b.kind !== 'constant') return binary('add', a, b);
  const channels = a.shape.at(-1) ?? 1;
  const isBias = b.shape.length <= a.shape.length && b.shape.at(-1) === channels && numElements(b.shape) === channels;
  return isBias ? node({ ...layer, bias: reshape(b, [channels]) }, a.shape) : binary('add', a, b);
}

/** Works like `torch.full`. */
export function filledLike(value: number, shape: readonly number[], images: GraphValue): GraphValue {
  return tile(filled(value, Array<number>(shape.length).fill(1)), shape, images);
}

function expandDims(x: GraphValue, axis: number): GraphValue {
  return reshape(x, x.shape.toSpliced(axis < 0 ? x.shape.length + 1 + axis : axis, 0, 1));
}

/**
 * Writes an einsum as one matrix product, [batch, rows, summed] × [batch, summed, columns], between transpositions.
 * In `bqd,bkd->bqk`, the label b is the batch, q the rows, k the columns, and d is summed.
 */
function einsum({ inputs, attrs }: Recording): GraphValue {
  const { first, second, output } = parseEquation(attrs['equation'] as string);
  const [a, b] = Object.values(inputs) as [GraphValue, GraphValue | undefined];
  if (b === undefined) return reorder(a, first, output);

  const batch = output.filter((label) => first.includes(label) && second.includes(label));
  const rows = output.filter((label) => !second.includes(label));
  const columns = output.filter((label) => !first.includes(label));
  const summed = first.filter((label) => !output.includes(label));
  const sizeOf = (label: string): number => a.shape[first.indexOf(label)] ?? (b.shape[second.indexOf(label)] as number);
  const toMatrices = (x: GraphValue, labels: string[], rowLabels: string[], columnLabels: string[]): GraphValue => {
    const shape = [...batch.map(sizeOf), numElements(rowLabels.map(sizeOf)), numElements(columnLabels.map(sizeOf))];
    return reshape(reorder(x, labels, [...batch, ...rowLabels, ...columnLabels]), shape);
  };
  const product = matMul(toMatrices(a, first, rows, summed), toMatrices(b, second, summed, columns));
  const productLabels = [...batch, ...rows, ...columns];
  return reorder(reshape(product, productLabels.map(sizeOf)), productLabels, output);
}

/** Returns the axis labels of an einsum's operands and output. It refuses forms such as `ii->i` and `ij->i`. */
function parseEquation(equation: string): Record<'first' | 'second' | 'output', string[]> {
  const [left = '', result = ''] = equation.replaceAll(' ', '').split('->');
  const [first = [], second = [], ...more] = left.split(',').map((labels) => labels.split(''));
  const output = result.split('');
  const isShared = (label: string): boolean => [first, second, output].filter((all) => all.includes(label)).length > 1;
  const isSupported = (labels: string[]): boolean => new Set(labels).size === labels.length && labels.every(isShared);
  assertSupported(
    more.length === 0 && isSupported(first) && isSupported(second),
    'of three operands, or with a label that is repeated or summed alone',
  );
  return { first, second, output };
}

function reorder(x: GraphValue, labels: string[], wantedLabels: string[]): GraphValue {
  const permutation = wantedLabels.map((label) => labels.indexOf(label));
  return transpose(x, permutation);
}

/** Returns an op's axes in ascending order. They may be given as one number, from the end, or not at all for every axis. */
function axesOf(given: unknown, { shape }: GraphValue): number[] {
  return tf.util.parseAxisParam(given as number[], [...shape]).sort();
}

function axisOf(given: unknown, x: GraphValue): number {
  return axesOf(given, x)[0] as number;
}

function infoOf({ shape }: GraphValue): tf.TensorInfo {
  return { dataId: {}, shape: [...shape], dtype: 'float32' };
}
