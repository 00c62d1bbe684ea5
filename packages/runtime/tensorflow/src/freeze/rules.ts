// These rules make a graph with constant weights faster on a CPU (docs/contribute/design-notes.md#frozen-graphs). None changes a
// result beyond rounding. A rule gets an op's result `y`, and returns its replacement, or undefined if it has none.
import { boolAttribute, intAttribute, stringAttribute } from '../compile/graph.ts';
import { DT, numElements } from '../dtypes.ts';
import type { OpAttribute } from '../native-binding.ts';
import { apply, attributeOf, type Expression, FLOAT, inputOf, reshaped, type Rule, vector } from './expression.ts';

/**
 * oneDNN's convolution takes the images, the filter and the bias, followed by the operands of its other `fused_ops`.
 */
const CONVOLUTION = '_MklNativeFusedConv2D';
/** The sequences of ops that this convolution can apply after its bias. */
const FUSIONS = ['Relu', 'Relu6', '_FusedHardSwish', '_MklSwish', 'Add', 'Add,Relu', 'Add,Relu6'];

/** TensorFlow's names for the activations of `@circlet/ops` that a convolution can apply. */
export const FUSED_ACTIVATIONS: ReadonlyMap<string, string> = new Map([
  ['hardswish', '_FusedHardSwish'],
  ['silu', '_MklSwish'],
  ['clamp0to6', 'Relu6'],
]);

/** A matrix product with fewer rows is memory-bound, so packing its weights into oneDNN's layout gains nothing. */
const MIN_PACKED_ROWS = 16;
/** Eigen broadcasts a shorter vector one value at a time. */
const MIN_BROADCAST_LENGTH = 8;

/** Collapses a chain of Reshapes into at most one, because `reshaped` skips those that precede it. */
const mergeReshapes: Rule = (y) => (y.op.type === 'Reshape' ? reshaped(inputOf(y), y.shape) : undefined);

/** A network that takes BGR reverses its first filter instead of each image. */
const reverseFilter: Rule = (y) => {
  if (y.op.type !== 'Conv2D' || attributeOf(y, 'data_format') !== 'NHWC') return undefined;
  const [x, filter] = [inputOf(y), inputOf(y, 1)];
  const isPadded = spatialPaddingOf(x) !== undefined;
  const reversed = isPadded ? inputOf(x) : x;
  // The input channels are axis 3 of the NHWC images, and axis 2 of the HWIO filter.
  if (reversed.op.type !== 'ReverseV2' || inputOf(reversed, 1).op.values?.join() !== '3') return undefined;
  const image = isPadded ? withInputs(x, x.op.inputs.with(0, inputOf(reversed))) : inputOf(reversed);
  return withInputs(y, [image, apply('ReverseV2', [filter, vector(Int32Array.of(2))], filter.shape)]);
};

/** Tiles a short per-channel operand, such as the RGB mean, to a whole image row, which broadcasts faster. */
const widenOperand: Rule = (y) => {
  if (!/^(Add|AddV2|Sub|Mul|Div|RealDiv)$/.test(y.op.type) || y.shape.length !== 4) return undefined;
  const operand = inputOf(y, 1);
  const length = numElements(operand.shape);
  if (!isPerChannel(operand, y) || length === 1 || length >= MIN_BROADCAST_LENGTH) return undefined;
  const row = [1, 1, ...y.shape.slice(2)];
  return withInputs(y, [inputOf(y), apply('BroadcastTo', [operand, vector(Int32Array.from(row))], row)]);
};

/** oneDNN's fast kernels need a filter in their own layout. They keep such a copy if they know that it is constant. */
const packFilter: Rule = (y) => {
  const isDepthwise = y.op.type === 'DepthwiseConv2dNative';
  if (!(isDepthwise || y.op.type === 'Conv2D') || !hasConstantWeights(y)) return undefined;
  if (attributeOf(y, 'data_format') !== 'NHWC' || attributeOf(y, 'padding') === 'EXPLICIT') return undefined;
  // A depthwise convolution becomes a grouped one, which has the same kernel, and can also pad and add.
  // Its filter goes from [H, W, channels, multiplier] to [H, W, 1, output channels].
  const originalFilter = inputOf(y, 1);
  const filter = isDepthwise
    ? reshaped(originalFilter, [...originalFilter.shape.slice(0, 2), 1, y.shape[3] as number])
    : originalFilter;
  const window = y.op.attributes.filter(({ name }) => ['strides', 'padding', 'dilations'].includes(name));
  return convolution(inputOf(y), filter, y.shape, window);
};

/** TensorFlow's matrix product packs its weights in every run, so a linear layer is faster as a 1×1 convolution. */
const packMatrix: Rule = (y) => {
  const [rows = 0, columns = 0] = y.shape;
  if (y.op.type !== 'MatMul' || !hasConstantWeights(y) || rows < MIN_PACKED_ROWS) return undefined;
  if (attributeOf(y, 'transpose_a') === true || attributeOf(y, 'transpose_b') === true) return undefined;
  // [rows, K] × [K, columns] becomes an NHWC image [1, 1, rows, K] with an HWIO filter [1, 1, K, columns].
  const as4d = (matrix: Expression): Expression => reshaped(matrix, [1, 1, ...matrix.shape]);
  const [x, weights] = [as4d(inputOf(y)), as4d(inputOf(y, 1))];
  return reshaped(convolution(x, weights, [1, 1, rows, columns], POINTWISE), y.shape);
};

const POINTWISE = [intAttribute('strides', [1, 1, 1, 1]), stringAttribute('padding', 'VALID')];

/** Turns conv(pad(x)) into a convolution that pads by itself. */
const fusePadding: Rule = (y) => {
  if (y.op.type !== CONVOLUTION || attributeOf(y, 'padding') !== 'VALID') return undefined;
  const padding = spatialPaddingOf(inputOf(y));
  if (padding === undefined) return undefined;
  const attributes = [stringAttribute('padding', 'EXPLICIT'), intAttribute('explicit_paddings', padding)];
  return withInputs(y, y.op.inputs.with(0, inputOf(inputOf(y))), attributes);
};

/**
 * Merges an op into the convolution that feeds it. For relu(conv(x) + bias + residual), it applies three times, and
 * leaves one op with the `fused_ops` BiasAdd, Add and Relu. A convolution that other ops read too stays.
 */
const fuseIntoConvolution: Rule = (y, isShared) => {
  const name = fusedNameOf(y);
  for (const [position, x] of y.op.inputs.entries()) {
    const conv = x.op.type === 'Reshape' ? inputOf(x) : x;
    if (conv.op.type !== CONVOLUTION || isShared(conv) || numElements(x.shape) !== numElements(y.shape)) continue;
    const [, ...afterBias] = attributeOf(conv, 'fused_ops') as string[];
    const others = y.op.inputs.toSpliced(position, 1);
    const [addend] = others;
    // A constant that is added right after the bias becomes part of the bias. Any other op is appended to `fused_ops`.
    if (name === 'Add' && addend && afterBias.length === 0 && isPerChannel(addend, conv)) {
      const bias = inputOf(conv, 2); // The inputs are the images, the filter and the bias.
      const sum = apply('AddV2', [bias, reshaped(addend, [numElements(addend.shape)])], bias.shape);
      return reshaped(withInputs(conv, conv.op.inputs.with(2, sum)), y.shape);
    }
    const isBroadcast = others.some(({ shape }) => numElements(shape) !== numElements(y.shape));
    if (isBroadcast || !FUSIONS.includes([...afterBias, name].join())) continue;
    const operands = others.map((other) => reshaped(other, conv.shape));
    return reshaped(withFusedOp(conv, name, operands), y.shape);
  }
  return undefined;
};

export const COMMON_RULES: readonly Rule[] = [mergeReshapes, reverseFilter, widenOperand];
export const ONEDNN_RULES: readonly Rule[] = [packFilter, packMatrix, fusePadding, fuseIntoConvolution];

/** Returns a convolution of oneDNN with a bias of zeros. */
function convolution(
  x: Expression,
  filter: Expression,
  shape: readonly number[],
  window: readonly OpAttribute[],
): Expression {
  const attributes = [
    FLOAT,
    ...window,
    boolAttribute('is_filter_const', true),
    // TensorFlow registers these kernels under this label.
    stringAttribute('_kernel', 'MklNameChangeOp'),
  ];
  return withFusedOp(apply(CONVOLUTION, [x, filter], shape, attributes), 'BiasAdd', [
    vector(new Float32Array(shape[3] as number)),
  ]);
}

function withFusedOp(conv: Expression, name: string, operands: readonly Expression[]): Expression {
  const names = [...((attributeOf(conv, 'fused_ops') as string[] | undefined) ?? []), name];
  const inputs = [...conv.op.inputs, ...operands];
  const numArgs = inputs.length - 2;
  const { op } = withInputs(conv, inputs, [stringAttribute('fused_ops', names), intAttribute('num_args', numArgs)]);
  // The images and the filter are single tensors (null). The fused operands and an empty list of host arguments follow.
  return { ...conv, op: { ...op, listLengths: [null, null, numArgs, 0] } };
}

function withInputs(y: Expression, inputs: readonly Expression[], attributes: readonly OpAttribute[] = []): Expression {
  const kept = y.op.attributes.filter((old) => !attributes.some(({ name }) => name === old.name));
  return { ...y, op: { ...y.op, inputs, attributes: [...kept, ...attributes] } };
}

function hasConstantWeights(y: Expression): boolean {
  return y.dtype === DT.FLOAT && inputOf(y, 1).op.isConstant;
}

/** Tells whether an operand is a constant with one value, or with one for each channel of `y`. */
function isPerChannel({ op, shape }: Expression, y: Expression): boolean {
  const length = numElements(shape);
  return op.isConstant && (length === 1 || (length === shape.at(-1) && length === y.shape.at(-1)));
}

/** Returns the margins before and after each axis, if an op only puts zeros around images. */
function spatialPaddingOf({ op }: Expression): number[] | undefined {
  const [, margins, fill] = op.inputs.map((input) => input.op.values as ArrayLike<number> | undefined);
  if (op.type !== 'PadV2' || margins === undefined || fill?.[0] !== 0) return undefined;
  // The margins are a flattened [4, 2] table: before and after each of N, H, W and C.
  const batchAndChannelMargins = [margins[0], margins[1], margins[6], margins[7]];
  return batchAndChannelMargins.every((margin) => margin === 0) ? Array.from(margins) : undefined;
}

/** Returns the name that an op would have in `fused_ops`. */
function fusedNameOf(y: Expression): string {
  if (/^(AddV2|BiasAdd)$/.test(y.op.type)) return 'Add';
  // An activation is a call of a function named `circlet_<layer>_<shapes>`.
  const layer = y.op.type === 'PartitionedCall' ? (attributeOf(y, 'f') as string).split('_')[1] : undefined;
  return FUSED_ACTIVATIONS.get(layer ?? '') ?? y.op.type;
}
