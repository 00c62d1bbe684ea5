import { numElements } from '@circlet/common';
import { FLOAT, floatTensor, integer, integers, onnx } from '@circlet/onnx/format';
import { pattern } from './network-values.ts';

/** An op whose first input is the previous one's output. A list of numbers is an initializer with a value for each channel. */
export type Layer = readonly [opType: string, ...operands: (readonly number[])[]];

interface StandInOptions {
  /** The layers before the first convolution. The default is that of models from MXNet. */
  readonly front?: readonly Layer[];
  readonly elemType?: number;
  /** Edits the finished graph. */
  readonly edit?: (graph: Required<Pick<onnx.GraphProto, 'node' | 'initializer' | 'input' | 'output'>>) => void;
}

export function port(name: string, sizes: readonly number[], elemType = FLOAT): onnx.ValueInfoProto.$Properties {
  return { name, type: { tensorType: { elemType, shape: { dim: sizes.map((dimValue) => ({ dimValue })) } } } };
}

/**
 * Returns a small ONNX file in the form of a face model from MXNet. It maps `data` [1, 3, 112, 112] to `fc1` [1, 16], scales
 * its own input, and lists its initializers as inputs.
 */
export function standInModel(options: StandInOptions = {}): Buffer {
  const { front = [['Sub', [127.5]], ['Mul', [1 / 128]]], elemType, edit } = options; // prettier-ignore
  const node: onnx.NodeProto.$Properties[] = [];
  const initializer: onnx.TensorProto.$Properties[] = [];
  const tensor = (name: string, dims: number[], values: ArrayLike<number>): string => {
    initializer.push(floatTensor(name, dims, Float32Array.from(values)));
    return name;
  };
  const weight = (name: string, dims: number[], scale: number, offset = 0): string =>
    tensor(
      name,
      dims,
      pattern(dims.length + name.length, numElements(dims)).map((value) => offset + scale * value),
    );
  const add = (
    opType: string,
    operands: string[],
    attribute: onnx.AttributeProto.$Properties[] = [],
    name = `t${node.length}`,
  ) => node.push({ opType, name, input: [node.at(-1)?.output?.[0] ?? 'data', ...operands], output: [name], attribute });
  const norm = (name: string, size: number): string[] =>
    ['gamma', 'beta', 'moving_mean', 'moving_var'].map((part, at) =>
      weight(`${name}_${part}`, [size], 0.3, Number(at % 3 === 0)),
    );

  for (const [opType, ...operands] of front) {
    const dimsOf = ({ length }: readonly number[]): number[] =>
      length === 1 || operands.length > 1 ? [length] : [1, length, 1, 1];
    const names = operands.map((values) => tensor(`scalar_op${initializer.length}`, dimsOf(values), values));
    add(opType, names, opType === 'Cast' ? [integer('to', FLOAT)] : []);
  }
  const window = (side: number) => [integers('kernel_shape', [side, side]), integers('strides', [side, side])];
  add('AveragePool', [], window(7));
  add('Conv', [weight('conv_weight', [4, 3, 4, 4], 0.3)], window(4));
  add('BatchNormalization', norm('bn', 4));
  add('PRelu', [weight('relu_gamma', [4, 1, 1], 0.2, 0.3)]);
  add('Dropout', []);
  add('Flatten', []);
  add('Gemm', [weight('pre_fc1_weight', [16, 64], 0.2), weight('pre_fc1_bias', [16], 0.3)], [integer('transB', 1)]);
  add('BatchNormalization', norm('fc1', 16), [], 'fc1');
  const listed = initializer.map(({ name, dims }) => port(name ?? '', (dims ?? []).map(Number)));
  const graph = {
    node,
    initializer,
    input: [port('data', [1, 3, 112, 112], elemType), ...listed],
    output: [port('fc1', [1, 16])],
  };
  edit?.(graph);
  return Buffer.from(
    onnx.ModelProto.encode({ irVersion: 6, opsetImport: [{ domain: '', version: 11 }], graph }).finish(),
  );
}
