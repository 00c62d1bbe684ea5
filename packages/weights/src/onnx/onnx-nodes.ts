import type { NamedTensor } from '@circlet/checkpoint';
import { numElements } from '@circlet/common';
import {
  float,
  floatTensor,
  int64Tensor,
  integer,
  integers,
  type onnx,
  type OnnxAttribute,
} from '@circlet/onnx/format';
import { type Computed, type Constant, type GraphOp, type GraphValue, inOrder, operands } from '../graph/graph.ts';
import { toTorch } from '../layout.ts';

// ONNX convolves and pools in NCHW. Feature maps stay in that layout through all ops that work in any, and are
// transposed to the traced layout, NHWC, only for the others, such as reshapes and matrix products. For a tensor that
// is not 4D, NHWC means its axes as they were traced.

/** NCHW has the axes of NHWC in this order, and `TO_NHWC` gives the position of each axis of NHWC in NCHW. */
const TO_NCHW = [0, 3, 1, 2];
const TO_NHWC = [0, 2, 3, 1];

const ELEMENTWISE = {
  add: 'Add',
  subtract: 'Sub',
  minimum: 'Min',
  multiply: 'Mul',
  divide: 'Div',
  maximum: 'Max',
  power: 'Pow',
} as const;

/** Converts a traced network, given as its `output` node, to nodes from `images` [N, C, H, W] to `embeddings`. */
export function onnxNodes(output: Computed): Pick<onnx.GraphProto.$Properties, 'node' | 'initializer'> {
  const nodes: onnx.NodeProto.$Properties[] = [];
  const initializer: onnx.TensorProto.$Properties[] = [];
  /** These hold the name of each value that has been written in the traced layout, and in NCHW. */
  const [nhwcNames, nchwNames] = [new Map<GraphValue, string>(), new Map<GraphValue, string>()];
  const computedInNchw = new Set<GraphValue>();
  const layoutsByConstant = new Map<string, string[]>();

  function addNode(opType: string, input: string[], ...attribute: OnnxAttribute[]): string {
    const name = `${opType}_${nodes.length}`;
    nodes.push({ opType, input, attribute, output: [name], name });
    return name;
  }
  function int64s(values: readonly number[]): string {
    const name = `integers_${initializer.length}`;
    initializer.push(int64Tensor(name, values));
    return name;
  }
  /** Writes a constant once for each layout in which it is needed. The first one gets the constant's own name. */
  function constant(value: Constant, layout = '', convert = (): NamedTensor => value): string {
    const written = layoutsByConstant.get(value.name) ?? [];
    const isFirstLayout = written.length === 0 || written[0] === layout;
    const name = isFirstLayout ? value.name : `${value.name}.${layout || 'traced'}`;
    if (written.includes(layout)) return name;
    const { shape, values } = convert();
    initializer.push(floatTensor(name, shape, values));
    layoutsByConstant.set(value.name, [...written, layout]);
    return name;
  }
  function cached(names: Map<GraphValue, string>, value: GraphValue, write: () => string): string {
    const name = names.get(value) ?? write();
    names.set(value, name);
    return name;
  }
  /** Returns the name of a value in the traced layout, and first writes the value or its transpose if needed. */
  function nhwcName(value: GraphValue): string {
    if (value.kind === 'constant') return constant(value);
    return cached(nhwcNames, value, () =>
      computedInNchw.has(value)
        ? addNode('Transpose', [nchwName(value)], integers('perm', TO_NHWC))
        : write((value as Computed).op, false),
    );
  }
  /** Returns the name of a value in NCHW. Scalars and per-channel constants broadcast, and need no transpose. */
  function nchwName(value: GraphValue): string {
    const size = numElements(value.shape);
    if (value.shape.length < 4 && size === 1) return nhwcName(value);
    if (value.kind === 'constant' && value.shape.length < 4 && size === value.shape.at(-1)) {
      return constant(value, 'map', () => ({ ...value, shape: [size, 1, 1] }));
    }
    return cached(nchwNames, value, () => {
      const leadingAxes = [0, 1, 2].slice(0, 4 - value.shape.length);
      const nhwc =
        leadingAxes.length === 0 ? nhwcName(value) : addNode('Unsqueeze', [nhwcName(value), int64s(leadingAxes)]);
      return addNode('Transpose', [nhwc], integers('perm', TO_NCHW));
    });
  }

  function shouldUseNchw({ op, shape }: Computed): boolean {
    if (shape.length !== 4 || ['reshape', 'transpose', 'softmax', 'batchMatMul'].includes(op.kind)) return false;
    return (
      ['convolution', 'maxPool', 'averagePool', 'batchNorm'].includes(op.kind) ||
      operands(op).some((x) => computedInNchw.has(x))
    );
  }

  /** Adds the nodes of one op, and returns the name of its result. */
  function write(op: GraphOp, isNchw: boolean): string {
    const nameOf = isNchw ? nchwName : nhwcName;
    const axisOf = (axis: number): number => (isNchw ? (TO_NHWC[axis] as number) : axis);
    const window = (size: readonly number[], strides: readonly number[], sides: readonly number[] = [0, 0, 0, 0]) => {
      const [top = 0, bottom = 0, left = 0, right = 0] = sides;
      return [
        integers('kernel_shape', size),
        integers('strides', strides),
        integers('pads', [top, left, bottom, right]),
      ];
    };
    switch (op.kind) {
      case 'convolution': {
        const filter = constant(op.filter, 'filter', () => toTorch(op.filter, 0));
        return addNode(
          'Conv',
          [nchwName(op.x), filter, ...(op.bias === null ? [] : [constant(op.bias)])],
          ...window(op.filter.shape.slice(0, 2), [op.stride, op.stride], op.padding),
          ...(op.groups === undefined ? [] : [integer('group', op.groups)]),
          ...(op.dilation === undefined ? [] : [integers('dilations', op.dilation)]),
        );
      }
      case 'linear': {
        // A feature map in NCHW is flattened as it is, and the layer's weights are reordered to match.
        const map =
          op.x.kind === 'computed' && op.x.op.kind === 'flatten' && computedInNchw.has(op.x.op.x) ? op.x.op.x : null;
        const channels = map?.shape[3] ?? 0;
        const x = map === null ? nhwcName(op.x) : addNode('Flatten', [nchwName(map)], integer('axis', 1));
        const weight = constant(op.weight, `linear${channels}`, () => toTorch(op.weight, channels));
        return addNode('Gemm', [x, weight, ...(op.bias === null ? [] : [constant(op.bias)])], integer('transB', 1));
      }
      case 'batchNorm': {
        const parts = [op.scale, op.offset, op.mean, op.variance].map((part) => constant(part));
        return addNode('BatchNormalization', [nameOf(op.x), ...parts], float('epsilon', op.epsilon));
      }
      case 'prelu':
        return addNode('PRelu', [nameOf(op.x), nameOf(op.slope)]);
      case 'relu':
        return addNode('Relu', [nameOf(op.x)]);
      case 'sigmoid':
        return addNode('Sigmoid', [nameOf(op.x)]);
      case 'unary':
        return addNode(op.name, [nameOf(op.x)]);
      case 'maxPool':
        return addNode(
          'MaxPool',
          [nchwName(op.x)],
          ...window(op.size, op.stride, op.sides ?? Array<number>(4).fill(op.padding)),
        );
      case 'averagePool':
        return addNode('AveragePool', [nchwName(op.x)], ...window(op.size, op.stride));
      case 'pad': {
        const paddings = isNchw ? TO_NCHW.map((axis) => op.paddings[axis] as readonly [number, number]) : op.paddings;
        return addNode('Pad', [
          nameOf(op.x),
          int64s([...paddings.map(([before]) => before), ...paddings.map(([, after]) => after)]),
        ]);
      }
      case 'slice':
        return addNode('Slice', [
          nameOf(op.x),
          int64s([op.first]),
          int64s([op.first + op.count]),
          int64s([axisOf(op.axis)]),
        ]);
      case 'gather':
        return addNode('Gather', [nameOf(op.x), int64s(op.indices)], integer('axis', axisOf(op.axis)));
      case 'concat':
        return addNode('Concat', op.xs.map(nameOf), integer('axis', axisOf(op.axis)));
      case 'select': {
        const input = op.xs.map(nameOf);
        return addNode('Where', [addNode(op.comparison, input.slice(0, 2)), ...input.slice(2)]);
      }
      case 'mean':
        return addNode('ReduceMean', [nchwName(op.x)], integers('axes', [2, 3]), integer('keepdims', 0));
      case 'reduce': {
        // ONNX Runtime fuses a layer norm only if its axis is -1.
        const axes = op.axes.map(axisOf).map((axis) => (axis === op.x.shape.length - 1 && !isNchw ? -1 : axis));
        const keepDims = integer('keepdims', Number(op.keepDims));
        return op.name === 'Sum'
          ? addNode('ReduceSum', [nameOf(op.x), int64s(axes)], keepDims)
          : addNode(`Reduce${op.name}`, [nameOf(op.x)], integers('axes', axes), keepDims);
      }
      case 'reshape':
        return addNode('Reshape', [nhwcName(op.x), int64s(op.sides)]);
      case 'transpose':
        return addNode('Transpose', [nhwcName(op.x)], integers('perm', op.order));
      case 'softmax':
        return addNode('Softmax', [nhwcName(op.x)], integer('axis', -1));
      case 'batchMatMul':
        return addNode('MatMul', [nhwcName(op.a), nhwcName(op.b)]);
      case 'flatten':
        // A map of one pixel flattens alike in both layouts.
        return addNode(
          'Flatten',
          [computedInNchw.has(op.x) && numElements(op.x.shape.slice(1, 3)) === 1 ? nchwName(op.x) : nhwcName(op.x)],
          integer('axis', 1),
        );
      default:
        return addNode(ELEMENTWISE[op.kind], [nameOf(op.a), nameOf(op.b)]);
    }
  }

  for (const value of inOrder(output)) {
    // A constant or a flatten op is written by its consumer, which knows the layout that it needs.
    if (value.kind === 'constant' || (value.kind === 'computed' && value.op.kind === 'flatten')) continue;
    const isNchw = value.kind === 'input' || shouldUseNchw(value);
    if (isNchw) computedInNchw.add(value);
    (isNchw ? nchwNames : nhwcNames).set(value, value.kind === 'input' ? 'images' : write(value.op, isNchw));
  }
  // This writes the output if it is a flatten op, so that the last node is the one to rename.
  nhwcName(output);
  Object.assign(nodes.at(-1) ?? {}, { name: 'embeddings', output: ['embeddings'] });
  return { node: nodes, initializer };
}
