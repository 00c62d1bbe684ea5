import { writeFile } from 'node:fs/promises';
import { onnx } from '../../generated/onnx.js';
import {
  channelsBeforeFlatten,
  type Computed,
  type Constant,
  type GraphOp,
  type GraphValue,
  inOrder,
  operands,
} from '../graph/graph.ts';
import { toTorch } from '../layout.ts';
import { writeAtomically } from '../write-weights.ts';
import { FLOAT, float, floatTensor, integer, integers, int64Tensor } from './onnx-parts.ts';

/** ONNX Runtime reads this opset since version 1.6, and no op needs a newer one. */
const OPSET = 13;
const IR_VERSION = 7;

export interface OnnxOptions {
  readonly version: string;
  /** The metadata to store in the file, such as the image normalization and the recipe. */
  readonly metadata: Readonly<Record<string, string>>;
}

/**
 * Writes a traced network, given as its graph's `output` node, as ONNX. It maps normalized `images` [N, C, H, W] to
 * `embeddings` [N, D] for any N. The weights have PyTorch's layouts and are stored in the file, of at most 2 GiB.
 *
 * @throws WeightsWriteError
 */
export async function writeOnnx(path: string, output: Computed, options: OnnxOptions): Promise<void> {
  await writeAtomically(path, async (partial) => await writeFile(partial, encodeOnnx(output, options)));
}

export function encodeOnnx(output: Computed, { version, metadata }: OnnxOptions): Uint8Array {
  const graph = onnxGraph(output);
  return onnx.ModelProto.encode({
    irVersion: IR_VERSION,
    producerName: 'circlet',
    producerVersion: version,
    graph,
    opsetImport: [{ domain: '', version: OPSET }],
    metadataProps: Object.entries(metadata).map(([key, value]) => ({ key, value })),
  }).finish();
}

function onnxGraph(output: Computed): onnx.GraphProto.$Properties {
  const names = new Map<GraphValue, string>();
  const written = new Set<string>();
  const node: onnx.NodeProto.$Properties[] = [];
  const initializer: onnx.TensorProto.$Properties[] = [];
  const input: onnx.ValueInfoProto.$Properties[] = [];
  const constant = (value: Constant, { shape, values }: Pick<Constant, 'shape' | 'values'> = value): string => {
    if (!written.has(value.name)) initializer.push(floatTensor(value.name, shape, values));
    written.add(value.name);
    return value.name;
  };
  const order = inOrder(output);
  // Circlet flattens a feature map in HWC order, and ONNX in CHW order. A linear layer adapts by reordering its
  // weights. Every other consumer needs HWC order, so the map is transposed before it is flattened.
  const needOurOrder = new Set([
    output,
    ...order.flatMap((value) => (value.kind === 'computed' && value.op.kind !== 'linear' ? operands(value.op) : [])),
  ]);
  const isTransposed = (value: GraphValue): boolean => {
    const channels = channelsBeforeFlatten(value);
    return channels > 0 && channels !== value.shape[1] && needOurOrder.has(value);
  };
  for (const value of order) {
    if (value.kind === 'constant') continue; // Its consumer writes it, and knows the layout that it needs.
    if (value.kind === 'input') {
      const [, h = 0, w = 0, c = 0] = value.shape;
      names.set(value, 'images');
      input.push(valueInfo('images', [c, h, w]));
      continue;
    }
    const name = value === output ? 'embeddings' : `${value.op.kind}_${node.length}`;
    names.set(value, name);
    const nameOf = (operand: GraphValue): string =>
      operand.kind === 'constant' ? constant(operand) : (names.get(operand) as string);
    const int64Input: AddInt64Input = (what, values) => {
      initializer.push(int64Tensor(`${name}_${what}`, values));
      return `${name}_${what}`;
    };
    const { op } = value;
    if (op.kind === 'flatten' && isTransposed(value)) {
      const transposed = `${name}_transposed`;
      const attribute = [integers('perm', [0, 2, 3, 1])];
      node.push({ opType: 'Transpose', input: [nameOf(op.x)], attribute, output: [transposed], name: transposed });
      node.push({ ...onnxNode(op, () => transposed, constant, int64Input, 0), output: [name], name });
      continue;
    }
    const channels = op.kind === 'linear' && !isTransposed(op.x) ? channelsBeforeFlatten(op.x) : 0;
    node.push({ ...onnxNode(op, nameOf, constant, int64Input, channels), output: [name], name });
  }
  return { node, name: 'circlet', initializer, input, output: [valueInfo('embeddings', output.shape.slice(1))] };
}

/** Adds an int64 initializer for an op's input, and returns its name. */
type AddInt64Input = (what: string, values: readonly number[]) => string;

/** Adds a constant as an initializer, once, and returns its name. `as` gives it another shape or layout. */
type Named = (value: Constant, as?: Pick<Constant, 'shape' | 'values'>) => string;

const ELEMENTWISE = {
  add: 'Add',
  subtract: 'Sub',
  minimum: 'Min',
  multiply: 'Mul',
  divide: 'Div',
  maximum: 'Max',
  power: 'Pow',
} as const;

/** Converts one op. If a linear layer reads a flattened feature map, `flattenedChannels` is its C, and else 0. */
function onnxNode(
  op: GraphOp,
  nameOf: (value: GraphValue) => string,
  constant: Named,
  int64Input: AddInt64Input,
  flattenedChannels: number,
): onnx.NodeProto.$Properties {
  switch (op.kind) {
    case 'convolution': {
      const [height = 0, width = 0] = op.filter.shape;
      const [top, bottom, left, right] = op.padding;
      const bias = op.bias === null ? [] : [constant(op.bias)];
      return {
        opType: 'Conv',
        input: [nameOf(op.x), constant(op.filter, toTorch(op.filter, 0)), ...bias],
        attribute: [
          integers('kernel_shape', [height, width]),
          integers('strides', [op.stride, op.stride]),
          integers('pads', [top, left, bottom, right]),
          ...(op.groups === undefined ? [] : [integer('group', op.groups)]),
        ],
      };
    }
    case 'batchNorm':
      return {
        opType: 'BatchNormalization',
        input: [nameOf(op.x), ...[op.scale, op.offset, op.mean, op.variance].map((part) => constant(part))],
        attribute: [float('epsilon', op.epsilon)],
      };
    case 'prelu': {
      const slopes = op.slope.shape[0] as number;
      const shape = op.x.shape.length === 4 ? [slopes, 1, 1] : [slopes];
      return { opType: 'PRelu', input: [nameOf(op.x), constant(op.slope, { shape, values: op.slope.values })] };
    }
    case 'relu':
      return { opType: 'Relu', input: [nameOf(op.x)] };
    case 'sigmoid':
      return { opType: 'Sigmoid', input: [nameOf(op.x)] };
    case 'unary':
      return { opType: op.name, input: [nameOf(op.x)] };
    case 'maxPool': {
      const [top, bottom, left, right] = op.sides ?? [op.padding, op.padding, op.padding, op.padding];
      return {
        opType: 'MaxPool',
        input: [nameOf(op.x)],
        attribute: [
          integers('kernel_shape', op.size),
          integers('strides', op.stride),
          integers('pads', [top, left, bottom, right]),
        ],
      };
    }
    case 'averagePool':
      return {
        opType: 'AveragePool',
        input: [nameOf(op.x)],
        attribute: [integers('kernel_shape', op.size), integers('strides', op.stride)],
      };
    case 'pad': {
      const [top, bottom, left, right] = op.padding;
      return { opType: 'Pad', input: [nameOf(op.x), int64Input('pads', [0, 0, top, left, 0, 0, bottom, right])] };
    }
    case 'rows':
    case 'sliceTokens': {
      const bounds = [int64Input('starts', [op.first]), int64Input('ends', [op.first + op.count])];
      return { opType: 'Slice', input: [nameOf(op.x), ...bounds, int64Input('axes', [op.kind === 'rows' ? 2 : 1])] };
    }
    case 'concat':
      return { opType: 'Concat', input: op.xs.map(nameOf), attribute: [integer('axis', 1)] };
    case 'mean':
      return {
        opType: 'ReduceMean',
        input: [nameOf(op.x)],
        attribute: [integers('axes', [2, 3]), integer('keepdims', 0)],
      };
    case 'sum':
      return { opType: 'ReduceSum', input: [nameOf(op.x), int64Input('axes', [1])] };
    case 'flatten':
      return { opType: 'Flatten', input: [nameOf(op.x)], attribute: [integer('axis', 1)] };
    case 'unflatten':
      return { opType: 'Unsqueeze', input: [nameOf(op.x), int64Input('axes', [2, 3])] };
    case 'reshape':
      return { opType: 'Reshape', input: [nameOf(op.x), int64Input('shape', [-1, ...op.sides])] };
    case 'transpose':
      return { opType: 'Transpose', input: [nameOf(op.x)], attribute: [integers('perm', op.order)] };
    case 'softmax':
      return { opType: 'Softmax', input: [nameOf(op.x)], attribute: [integer('axis', -1)] };
    case 'meanOfAxis1':
      return { opType: 'ReduceMean', input: [nameOf(op.x)], attribute: [integers('axes', [1 - op.x.shape.length])] };
    case 'padTokens':
      return { opType: 'Pad', input: [nameOf(op.x), int64Input('pads', [0, op.count, 0, 0, 0, 0])] };
    case 'batchMatMul':
      return { opType: 'MatMul', input: [nameOf(op.a), nameOf(op.b)] };
    case 'linear': {
      const weight = constant(op.weight, toTorch(op.weight, flattenedChannels));
      const bias = op.bias === null ? [] : [constant(op.bias)];
      return { opType: 'Gemm', input: [nameOf(op.x), weight, ...bias], attribute: [integer('transB', 1)] };
    }
    default: {
      // In ONNX the channels are axis 1 of a feature map, so a per-channel constant becomes [C, 1, 1].
      const hasFeatureMap = op.a.shape.length === 4 || op.b.shape.length === 4;
      const operand = (value: GraphValue): string =>
        hasFeatureMap && value.kind === 'constant' && value.values.length > 1
          ? constant({ ...value, name: `${value.name}.map`, shape: [value.values.length, 1, 1] })
          : nameOf(value);
      return { opType: ELEMENTWISE[op.kind], input: [operand(op.a), operand(op.b)] };
    }
  }
}

function valueInfo(name: string, sides: readonly number[]): onnx.ValueInfoProto.$Properties {
  const dim = [{ dimParam: 'N' }, ...sides.map((dimValue) => ({ dimValue }))];
  return { name, type: { tensorType: { elemType: FLOAT, shape: { dim } } } };
}
