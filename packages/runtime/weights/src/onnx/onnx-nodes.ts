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
  const writer = new NodeWriter();
  for (const value of inOrder(output)) writer.add(value);
  // This writes the output if it is a flatten op, so that the last node is the one to rename.
  writer.nhwcName(output);
  Object.assign(writer.nodes.at(-1) ?? {}, { name: 'embeddings', output: ['embeddings'] });
  return { node: writer.nodes, initializer: writer.initializer };
}

class NodeWriter {
  readonly nodes: onnx.NodeProto.$Properties[] = [];
  readonly initializer: onnx.TensorProto.$Properties[] = [];
  /** These hold each value's ONNX name. It is computed in one layout, and transposed to the other on first demand. */
  readonly #nhwcNames = new Map<GraphValue, string>();
  readonly #nchwNames = new Map<GraphValue, string>();
  readonly #computedInNchw = new Set<GraphValue>();
  readonly #layoutsByConstant = new Map<string, string[]>();

  /** Chooses a value's layout, and adds the nodes that compute it. */
  add(value: GraphValue): void {
    // A constant or a flatten op is written by its consumer, which knows the layout that it needs.
    if (value.kind === 'constant' || (value.kind === 'computed' && value.op.kind === 'flatten')) return;
    const isNchw = value.kind === 'input' || this.#shouldUseNchw(value);
    if (isNchw) this.#computedInNchw.add(value);
    const name = value.kind === 'input' ? 'images' : this.#write(value.op, isNchw);
    (isNchw ? this.#nchwNames : this.#nhwcNames).set(value, name);
  }

  #shouldUseNchw({ op, shape }: Computed): boolean {
    if (shape.length !== 4 || ['reshape', 'transpose', 'softmax', 'batchMatMul'].includes(op.kind)) return false;
    return (
      ['convolution', 'maxPool', 'averagePool', 'batchNorm'].includes(op.kind) ||
      operands(op).some((x) => this.#computedInNchw.has(x))
    );
  }

  /** Returns the name of a value in the traced layout, and first adds its transpose or deferred flatten if needed. */
  nhwcName(value: GraphValue): string {
    if (value.kind === 'constant') return this.#constant(value);
    // The recursion with `#nchwName` ends at once, because `add` has cached the name in the value's own layout.
    return cached(this.#nhwcNames, value, () =>
      this.#computedInNchw.has(value)
        ? this.#addNode('Transpose', [this.#nchwName(value)], integers('perm', TO_NHWC))
        : this.#write((value as Computed).op, false),
    );
  }

  /** Returns the name of a value in NCHW. Scalars and per-channel constants broadcast, and need no transpose. */
  #nchwName(value: GraphValue): string {
    const size = numElements(value.shape);
    const isScalar = value.shape.length < 4 && size === 1;
    const isPerChannel = value.shape.length < 4 && size === value.shape.at(-1);
    if (isScalar) return this.nhwcName(value);
    if (value.kind === 'constant' && isPerChannel) {
      return this.#constant(value, 'map', () => ({ ...value, shape: [size, 1, 1] }));
    }
    return cached(this.#nchwNames, value, () => {
      const leadingAxes = [0, 1, 2].slice(0, 4 - value.shape.length);
      const nhwc =
        leadingAxes.length === 0
          ? this.nhwcName(value)
          : this.#addNode('Unsqueeze', [this.nhwcName(value), this.#int64s(leadingAxes)]);
      return this.#addNode('Transpose', [nhwc], integers('perm', TO_NCHW));
    });
  }

  /** Adds the nodes of one op, and returns the name of its result. */
  #write(op: GraphOp, isNchw: boolean): string {
    const nameOf = (value: GraphValue): string => (isNchw ? this.#nchwName(value) : this.nhwcName(value));
    const axisOf = (axis: number): number => (isNchw ? (TO_NHWC[axis] as number) : axis);
    switch (op.kind) {
      case 'convolution': {
        const filter = this.#constant(op.filter, 'filter', () => toTorch(op.filter, /* flattened channels: none */ 0));
        return this.#addNode(
          'Conv',
          [this.#nchwName(op.x), filter, ...(op.bias === null ? [] : [this.#constant(op.bias)])],
          ...windowAttributes(op.filter.shape.slice(0, 2), [op.stride, op.stride], op.padding),
          ...(op.groups === undefined ? [] : [integer('group', op.groups)]),
          ...(op.dilation === undefined ? [] : [integers('dilations', op.dilation)]),
        );
      }
      case 'linear':
        return this.#writeLinear(op);
      case 'batchNorm': {
        const parts = [op.scale, op.offset, op.mean, op.variance].map((part) => this.#constant(part));
        return this.#addNode('BatchNormalization', [nameOf(op.x), ...parts], float('epsilon', op.epsilon));
      }
      case 'prelu':
        return this.#addNode('PRelu', [nameOf(op.x), nameOf(op.slope)]);
      case 'relu':
        return this.#addNode('Relu', [nameOf(op.x)]);
      case 'sigmoid':
        return this.#addNode('Sigmoid', [nameOf(op.x)]);
      case 'unary':
        return this.#addNode(op.name, [nameOf(op.x)]);
      case 'maxPool':
        return this.#addNode(
          'MaxPool',
          [this.#nchwName(op.x)],
          ...windowAttributes(op.size, op.stride, /* padding by edge */ op.sides ?? Array<number>(4).fill(op.padding)),
        );
      case 'averagePool':
        return this.#addNode('AveragePool', [this.#nchwName(op.x)], ...windowAttributes(op.size, op.stride));
      case 'pad': {
        const paddings = isNchw ? TO_NCHW.map((axis) => op.paddings[axis] as readonly [number, number]) : op.paddings;
        return this.#addNode('Pad', [
          nameOf(op.x),
          this.#int64s([...paddings.map(([before]) => before), ...paddings.map(([, after]) => after)]),
        ]);
      }
      case 'slice':
        return this.#addNode('Slice', [
          nameOf(op.x),
          this.#int64s([op.first]),
          this.#int64s([op.first + op.count]),
          this.#int64s([axisOf(op.axis)]),
        ]);
      case 'gather':
        return this.#addNode('Gather', [nameOf(op.x), this.#int64s(op.indices)], integer('axis', axisOf(op.axis)));
      case 'concat':
        return this.#addNode('Concat', op.xs.map(nameOf), integer('axis', axisOf(op.axis)));
      case 'select': {
        const input = op.xs.map(nameOf);
        return this.#addNode('Where', [this.#addNode(op.comparison, input.slice(0, 2)), ...input.slice(2)]);
      }
      case 'mean':
        return this.#addNode('ReduceMean', [this.#nchwName(op.x)], integers('axes', [2, 3]), integer('keepdims', 0));
      case 'reduce': {
        // ONNX Runtime fuses a layer norm only if its axis is -1.
        const axes = op.axes.map(axisOf).map((axis) => (axis === op.x.shape.length - 1 && !isNchw ? -1 : axis));
        const keepDims = integer('keepdims', Number(op.keepDims));
        return op.name === 'Sum'
          ? this.#addNode('ReduceSum', [nameOf(op.x), this.#int64s(axes)], keepDims)
          : this.#addNode(`Reduce${op.name}`, [nameOf(op.x)], integers('axes', axes), keepDims);
      }
      case 'reshape':
        return this.#addNode('Reshape', [this.nhwcName(op.x), this.#int64s(/* new shape */ op.sides)]);
      case 'transpose':
        return this.#addNode('Transpose', [this.nhwcName(op.x)], integers('perm', op.order));
      case 'softmax':
        return this.#addNode('Softmax', [this.nhwcName(op.x)], integer('axis', -1));
      case 'batchMatMul':
        return this.#addNode('MatMul', [this.nhwcName(op.a), this.nhwcName(op.b)]);
      case 'flatten': {
        // A map of one pixel flattens alike in both layouts.
        const staysNchw = this.#computedInNchw.has(op.x) && numElements(op.x.shape.slice(1, 3)) === 1;
        return this.#addNode('Flatten', [staysNchw ? this.#nchwName(op.x) : this.nhwcName(op.x)], integer('axis', 1));
      }
      default:
        return this.#addNode(ELEMENTWISE[op.kind], [nameOf(op.a), nameOf(op.b)]);
    }
  }

  /** A feature map in NCHW is flattened as it is, and the layer's weights are reordered to match. */
  #writeLinear(op: Extract<GraphOp, { kind: 'linear' }>): string {
    const featureMap = op.x.kind === 'computed' && op.x.op.kind === 'flatten' ? op.x.op.x : null;
    const isNchw = featureMap !== null && this.#computedInNchw.has(featureMap);
    const channels = isNchw ? (featureMap.shape[3] ?? 0) : 0;
    const x = isNchw ? this.#addNode('Flatten', [this.#nchwName(featureMap)], integer('axis', 1)) : this.nhwcName(op.x);
    const weight = this.#constant(op.weight, `linear${channels}`, () => toTorch(op.weight, channels));
    const bias = op.bias === null ? [] : [this.#constant(op.bias)];
    return this.#addNode('Gemm', [x, weight, ...bias], integer('transB', 1));
  }

  #addNode(opType: string, input: string[], ...attribute: OnnxAttribute[]): string {
    const name = `${opType}_${this.nodes.length}`;
    this.nodes.push({ opType, input, attribute, output: [name], name });
    return name;
  }

  #int64s(values: readonly number[]): string {
    const name = `integers_${this.initializer.length}`;
    this.initializer.push(int64Tensor(name, values));
    return name;
  }

  /**
   * Writes a constant once for each layout, and returns its name. `layout` is a label for what `convert` does. The
   * first copy has the constant's name, such as `w`, and later ones add their label, as in `w.filter`.
   */
  #constant(value: Constant, layout = 'traced', convert = (): NamedTensor => value): string {
    const written = this.#layoutsByConstant.get(value.name) ?? [];
    const isFirstLayout = written.length === 0 || written[0] === layout;
    const name = isFirstLayout ? value.name : `${value.name}.${layout}`;
    if (written.includes(layout)) return name;
    const { shape, values } = convert();
    this.initializer.push(floatTensor(name, shape, values));
    this.#layoutsByConstant.set(value.name, [...written, layout]);
    return name;
  }
}

function cached(names: Map<GraphValue, string>, value: GraphValue, write: () => string): string {
  const name = names.get(value) ?? write();
  names.set(value, name);
  return name;
}

function windowAttributes(
  size: readonly number[],
  strides: readonly number[],
  padding: readonly number[] = [],
): OnnxAttribute[] {
  const [top = 0, bottom = 0, left = 0, right = 0] = padding;
  return [integers('kernel_shape', size), integers('strides', strides), integers('pads', [top, left, bottom, right])];
}
