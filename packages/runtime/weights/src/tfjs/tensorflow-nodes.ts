import { numElements } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { type Computed, type Constant, type GraphOp, type GraphValue, inOrder, type Sides } from '../graph/graph.ts';

/** An op of a TensorFlow graph, as the JSON form of its protobuf messages has it. */
export interface TensorflowNode {
  readonly name: string;
  readonly op: string;
  readonly input: readonly string[];
  readonly attr: Readonly<Record<string, unknown>>;
}

/** Values of a `Const` node. */
export interface TensorflowConstant {
  readonly name: string;
  readonly shape: readonly number[];
  readonly values: Float32Array | Int32Array;
}

export interface TensorflowGraph {
  readonly nodes: readonly TensorflowNode[];
  readonly constants: readonly TensorflowConstant[];
}

/** Max pooling pads with this value, which is below every activation. */
const LOWEST = -3.4e38;

// An attribute's key gives its type: `s` is a string in base64, `i` an integer, `f` a float and `b` a boolean.
const text = (value: string) => ({ s: Buffer.from(value).toString('base64') });
const numbers = (...values: number[]) => ({ list: { i: values.map(String) } });
const FLOAT = { type: 'DT_FLOAT' };
const INT32 = { type: 'DT_INT32' };
const NHWC = text('NHWC');
const ELEMENTWISE = {
  add: 'AddV2',
  subtract: 'Sub',
  minimum: 'Minimum',
  multiply: 'Mul',
  divide: 'RealDiv',
  maximum: 'Maximum',
  power: 'Pow',
} as const;

type Convolution = Extract<GraphOp, { kind: 'convolution' }>;

/** The target runtime. tfjs has PReLU and explicit padding. TensorFlow lacks PReLU, and is slow with such padding. */
export type Dialect = 'tfjs' | 'tensorflow';

/** Converts a traced network, given as its `output` node, to a GraphDef from `images` [N, H, W, C] to `embeddings`. */
export function tensorflowNodes(output: Computed, dialect: Dialect): TensorflowGraph {
  const nodes: TensorflowNode[] = [];
  const constants: TensorflowConstant[] = [];
  const names = new Map<GraphValue, string>();
  const written = new Set<string>();

  function addNode(name: string, op: string, input: readonly string[], attr: TensorflowNode['attr'] = {}): string {
    nodes.push({ name, op, input, attr: { T: FLOAT, ...attr } });
    return name;
  }
  function constant(name: string, shape: readonly number[], values: Float32Array | Int32Array): string {
    const dtype = { type: isInstance(values, Float32Array) ? 'DT_FLOAT' : 'DT_INT32' };
    const tensor = { dtype: dtype.type, tensorShape: { dim: shape.map((size) => ({ size: String(size) })) } };
    nodes.push({ name, op: 'Const', input: [], attr: { dtype, value: { tensor } } });
    constants.push({ name, shape, values });
    return name;
  }
  function nameOf(value: GraphValue): string {
    const existing = names.get(value);
    if (existing !== undefined) return existing;
    const { name, shape, values } = value as Constant; // All other values were written before their consumers.
    if (!written.has(name)) written.add(constant(name, shape, values));
    return name;
  }
  function withBias(name: string, input: string, bias: Constant | null): string {
    return bias === null ? input : addNode(name, 'BiasAdd', [input, nameOf(bias)], { data_format: NHWC });
  }

  /** Returns a convolution's input and padding attributes, and adds a Pad node if the runtime needs one. */
  function paddedInput(
    name: string,
    { x, filter, stride, padding, dilation }: Convolution,
  ): { readonly x: string; readonly padding: TensorflowNode['attr'] } {
    if (padding.every((pixels) => pixels === 0)) return { x: nameOf(x), padding: { padding: text('VALID') } };
    if (dialect === 'tfjs') {
      const explicit_paddings = numbers(0, 0, ...padding, 0, 0);
      return { x: nameOf(x), padding: { padding: text('EXPLICIT'), explicit_paddings } };
    }
    const [top, bottom, left, right] = padding;
    const [height = 0, width = 0] = filter.shape;
    const isSame = stride === 1 && top === bottom && left === right && 2 * top === height - 1 && 2 * left === width - 1;
    if (isSame && dilation === undefined) return { x: nameOf(x), padding: { padding: text('SAME') } };
    const paddings = constant(`${name}/sides`, [4, 2], Int32Array.of(0, 0, top, bottom, left, right, 0, 0));
    return { x: addNode(`${name}/padded`, 'Pad', [nameOf(x), paddings]), padding: { padding: text('VALID') } };
  }

  /** tfjs has no grouped convolution, so this writes a depthwise one and sums over the input channels of each group. */
  function groupedConvolution(name: string, op: Convolution, x: string, attr: TensorflowNode['attr']): string {
    const { filter, stride, groups = 1 } = op;
    const [top, bottom, left, right] = op.padding;
    const [height = 0, width = 0, inputsPerGroup = 1, numOut = 0] = filter.shape;
    const outputsPerGroup = numOut / groups;
    // The filter's layout [kernel position (`cell`), input, group, output] becomes [cell, group, input, output].
    const values = filter.values.map((_, at) => {
      // This unravels at = ((cell · groups + group) · inputsPerGroup + input) · outputsPerGroup + outputInGroup.
      const outputInGroup = at % outputsPerGroup;
      const input = Math.floor(at / outputsPerGroup) % inputsPerGroup;
      const group = Math.floor(at / (inputsPerGroup * outputsPerGroup)) % groups;
      const cell = Math.floor(at / (inputsPerGroup * numOut));
      return filter.values[
        (cell * inputsPerGroup + input) * numOut + group * outputsPerGroup + outputInGroup
      ] as number;
    });
    const depthwise = constant(`${name}/filter`, [height, width, groups * inputsPerGroup, outputsPerGroup], values);
    const terms = addNode(inputsPerGroup === 1 ? name : `${name}/terms`, 'DepthwiseConv2dNative', [x, depthwise], attr);
    if (inputsPerGroup === 1) return terms;
    const integers = (part: string, ...list: number[]): string =>
      constant(`${name}/${part}`, [list.length], Int32Array.from(list));
    const outputSize = (pixels: number, size: number): number => Math.floor((pixels - size) / stride) + 1;
    const [, inHeight = 0, inWidth = 0] = op.x.shape;
    const [outHeight, outWidth] = [
      outputSize(inHeight + top + bottom, height),
      outputSize(inWidth + left + right, width),
    ];
    const shape = integers('shape', -1, outHeight, outWidth, numOut);
    // [B·H·W·groups, inputs, outputs] is summed over the inputs, and reshaped to [B, H, W, groups · outputs].
    const grouped = addNode(`${name}/grouped`, 'Reshape', [
      terms,
      integers('groups', -1, inputsPerGroup, outputsPerGroup),
    ]);
    const summed = addNode(`${name}/summed`, 'Sum', [grouped, integers('axis', 1)], { keep_dims: { b: false } });
    return addNode(name, 'Reshape', [summed, shape]);
  }

  function write(name: string, op: GraphOp): string {
    const inner = (part: string): string => `${name}/${part}`;
    const integers = (part: string, ...values: number[]): string =>
      constant(inner(part), [values.length], Int32Array.from(values));
    switch (op.kind) {
      case 'convolution': {
        // tfjs dilates only at a stride of 1, and TensorFlow's depthwise kernel not at all.
        if (op.dilation !== undefined && (op.stride > 1 || op.groups !== undefined)) return write(name, undilated(op));
        const { x, padding } = paddedInput(name, op);
        const strides = numbers(1, op.stride, op.stride, 1);
        const attr = { strides, dilations: numbers(1, ...(op.dilation ?? [1, 1]), 1), ...padding, data_format: NHWC };
        const convName = op.bias === null ? name : inner('convolution');
        const y =
          op.groups === undefined
            ? addNode(convName, 'Conv2D', [x, nameOf(op.filter)], attr)
            : groupedConvolution(convName, op, x, attr);
        return withBias(name, y, op.bias);
      }
      case 'batchNorm': {
        const { scale, offset, mean, variance, epsilon } = op;
        if (op.x.shape.length === 4) {
          const attr = { U: FLOAT, epsilon: { f: epsilon }, is_training: { b: false }, data_format: NHWC };
          return addNode(name, 'FusedBatchNormV3', [op.x, scale, offset, mean, variance].map(nameOf), attr);
        }
        // The fused op takes only 4D inputs.
        const factor = scale.values.map((s, c) => s / Math.sqrt((variance.values[c] as number) + epsilon));
        const shift = offset.values.map((o, c) => o - (mean.values[c] as number) * (factor[c] as number));
        const scaled = addNode(inner('scaled'), 'Mul', [nameOf(op.x), constant(inner('factor'), scale.shape, factor)]);
        return addNode(name, 'AddV2', [scaled, constant(inner('shift'), offset.shape, shift)]);
      }
      case 'prelu': {
        if (dialect === 'tfjs') return addNode(name, 'Prelu', [nameOf(op.x), nameOf(op.slope)]);
        // max(x, 0) − slope · max(−x, 0).
        const above = addNode(inner('above'), 'Relu', [nameOf(op.x)]);
        const below = addNode(inner('below'), 'Relu', [addNode(inner('negative'), 'Neg', [nameOf(op.x)])]);
        return addNode(name, 'Sub', [above, addNode(inner('scaled'), 'Mul', [below, nameOf(op.slope)])]);
      }
      case 'relu':
        return addNode(name, 'Relu', [nameOf(op.x)]);
      case 'sigmoid':
        return addNode(name, 'Sigmoid', [nameOf(op.x)]);
      case 'unary':
        return addNode(name, op.name, [nameOf(op.x)]);
      case 'maxPool': {
        const { size, stride, padding } = op;
        const sides = Int32Array.of(0, 0, ...(op.sides ?? [padding, padding, padding, padding]), 0, 0);
        const paddings = constant(inner('sides'), [4, 2], sides);
        const lowest = constant(inner('lowest'), [], Float32Array.of(LOWEST));
        const padded = sides.every((pixels) => pixels === 0)
          ? nameOf(op.x)
          : addNode(inner('padded'), 'PadV2', [nameOf(op.x), paddings, lowest]);
        return addNode(name, 'MaxPool', [padded], poolAttributes(size, stride));
      }
      case 'averagePool':
        return addNode(name, 'AvgPool', [nameOf(op.x)], poolAttributes(op.size, op.stride));
      case 'pad': {
        const sides = constant(inner('sides'), [op.paddings.length, 2], Int32Array.from(op.paddings.flat()));
        return addNode(name, 'Pad', [nameOf(op.x), sides]);
      }
      case 'slice': {
        const along = (value: number, other: number): number[] =>
          op.x.shape.map((_, axis) => (axis === op.axis ? value : other));
        const input = [integers('begin', ...along(op.first, 0)), integers('size', ...along(op.count, -1))];
        return addNode(name, 'Slice', [nameOf(op.x), ...input], { Index: INT32 });
      }
      case 'gather': {
        const indices = constant(inner('indices'), [op.indices.length], Int32Array.from(op.indices));
        const input = [nameOf(op.x), indices, constant(inner('axis'), [], Int32Array.of(op.axis))];
        nodes.push({ name, op: 'GatherV2', input, attr: { Tparams: FLOAT, Tindices: INT32, Taxis: INT32 } });
        return name;
      }
      case 'concat': {
        const axis = constant(inner('axis'), [], Int32Array.of(op.axis));
        return addNode(name, 'ConcatV2', [...op.xs.map(nameOf), axis], { N: { i: String(op.xs.length) } });
      }
      case 'select': {
        const input = op.xs.map(nameOf);
        return addNode(name, 'SelectV2', [addNode(inner('mask'), op.comparison, input.slice(0, 2)), ...input.slice(2)]);
      }
      case 'mean':
        return addNode(name, 'Mean', [nameOf(op.x), integers('axes', 1, 2)], { keep_dims: { b: false } });
      case 'reduce':
        return addNode(name, op.name, [nameOf(op.x), integers('axes', ...op.axes)], { keep_dims: { b: op.keepDims } });
      case 'flatten':
        return addNode(name, 'Reshape', [nameOf(op.x), integers('shape', -1, numElements(op.x.shape.slice(1)))]);
      case 'reshape':
        return addNode(name, 'Reshape', [nameOf(op.x), integers('shape', ...op.sides)]);
      case 'transpose':
        return addNode(name, 'Transpose', [nameOf(op.x), integers('order', ...op.order)]);
      case 'softmax':
        return addNode(name, 'Softmax', [nameOf(op.x)]);
      case 'batchMatMul':
        return addNode(name, 'BatchMatMulV2', [nameOf(op.a), nameOf(op.b)], {
          adj_x: { b: false },
          adj_y: { b: false },
        });
      case 'linear': {
        const attr = { transpose_a: { b: false }, transpose_b: { b: false } };
        const input = [nameOf(op.x), nameOf(op.weight)];
        return withBias(name, addNode(op.bias === null ? name : inner('product'), 'MatMul', input, attr), op.bias);
      }
      default:
        return addNode(name, ELEMENTWISE[op.kind], [nameOf(op.a), nameOf(op.b)]);
    }
  }

  inOrder(output).forEach((value, index) => {
    if (value.kind === 'input') {
      const attr = { dtype: FLOAT, shape: { shape: anyBatch(value) } };
      nodes.push({ name: 'images', op: 'Placeholder', input: [], attr });
      names.set(value, 'images');
    } else if (value.kind === 'computed') {
      names.set(value, write(value === output ? 'embeddings' : `${value.op.kind}_${index}`, value.op));
    }
  });
  return { nodes, constants };
}

/** Returns the same convolution without dilation, with zeros between the cells of its filter. */
function undilated({ dilation: [down, across] = [1, 1], filter, ...op }: Convolution): Convolution {
  const [height = 0, width = 0, ...channels] = filter.shape;
  const shape = [(height - 1) * down + 1, (width - 1) * across + 1, ...channels] as const;
  const size = numElements(channels);
  const values = new Float32Array(numElements(shape));
  for (let cell = 0; cell < height * width; cell += 1) {
    // The cell at (row, column) moves to (row · down, column · across).
    const target = Math.floor(cell / width) * down * shape[1] + (cell % width) * across;
    values.set(filter.values.subarray(cell * size, (cell + 1) * size), target * size);
  }
  return { ...op, filter: { ...filter, name: `${filter.name}.dilated_${down}x${across}`, shape, values } };
}

function poolAttributes(size: Sides, stride: Sides): TensorflowNode['attr'] {
  return {
    ksize: numbers(1, ...size, 1),
    strides: numbers(1, ...stride, 1),
    padding: text('VALID'),
    data_format: NHWC,
  };
}

/** Returns the names, types and shapes of a model's input and output. */
export function signatureOf(output: Computed): { readonly inputs: object; readonly outputs: object } {
  const images = inOrder(output).find(({ kind }) => kind === 'input') as GraphValue;
  const described = (name: string, value: GraphValue) => ({
    [name]: { name: `${name}:0`, dtype: 'DT_FLOAT', tensorShape: anyBatch(value) },
  });
  return { inputs: described('images', images), outputs: described('embeddings', output) };
}

/** Returns a value's shape with a dynamic batch size. */
function anyBatch({ shape }: GraphValue): object {
  return { dim: ['-1', ...shape.slice(1).map(String)].map((size) => ({ size })) };
}
