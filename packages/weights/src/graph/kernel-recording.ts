import type * as tf from '@tensorflow/tfjs-core';
import { UnsupportedOpError } from '../errors.ts';
import type { Constant, GraphOp, GraphValue, Padding } from './graph.ts';

/** Maps tfjs tensors to the values of an exported graph (such as ONNX) while a forward pass on one image is traced. */
export interface Recorder {
  /** Returns a placeholder tensor for a graph value. Their shapes may differ by axes of size 1. */
  tensorOf(value: GraphValue, shape: readonly number[]): tf.TensorInfo;
  valueFor(tensor: tf.TensorInfo): GraphValue;
}

/** A kernel's arguments: tensors by name, attributes. */
interface Call {
  readonly inputs: tf.NamedTensorInfoMap | tf.TensorInfo[];
  readonly attrs?: tf.NamedAttrMap | undefined;
}

/** A traced kernel call, with helpers that read and check its arguments. */
export interface Recording extends Call {
  /** Returns the graph value of an input. Its shape may differ from the tensor's by axes of size 1. */
  value(input: string): GraphValue;
  /** Returns an input that must be a feature map [B, H, W, C]. */
  map(input: string): GraphValue;
  /** Returns an input that must not depend on the images. */
  constant(input: string): Constant;
  /** Refuses the op unless the condition holds. `form` describes the use that is refused. */
  only(condition: boolean, form: string): void;
}

/** The kernels of one recording, with the helpers that define them. */
export interface KernelTable {
  readonly kernels: ReadonlyMap<string, tf.KernelFunc>;
  /** A pad op waits here, by the `dataId` of its result, so that a following convolution can absorb it. */
  readonly pads: Map<object, Padding>;
  /** Defines how calls of the tfjs kernel `name` are recorded. */
  readonly kernel: (name: string, record: (call: Recording) => tf.TensorInfo) => void;
  /** Returns a tensor for the result of an op. tfjs sees the shape `seenAs`, which may differ from `shape` by axes of size 1. */
  readonly computed: (op: GraphOp, shape: readonly number[], seenAs?: readonly number[]) => tf.TensorInfo;
  /** Returns a scalar constant with a name of its own. */
  readonly number: (value: number) => Constant;
}

/** Creates an empty table of tracing kernels. A kernel is tfjs's implementation of one op, like an ATen kernel. */
export function kernelTable(recorder: Recorder): KernelTable {
  const pads = new Map<object, Padding>();
  const kernels = new Map<string, tf.KernelFunc>();
  let numNumbers = 0;

  const kernel = (name: string, record: (call: Recording) => tf.TensorInfo): void => {
    kernels.set(name, (call) => {
      const only: Recording['only'] = (condition, form) => {
        if (!condition) throw new UnsupportedOpError(`${name.replace(/^Circlet/, '')} ${form}`);
      };
      const value = (input: string): GraphValue => {
        const tensor = inputOf(call, input);
        const padding = pads.get(tensor.dataId);
        const x = recorder.valueFor(tensor);
        return padding === undefined ? x : node({ kind: 'pad', x, padding }, tensor.shape);
      };
      const map = (input: string): GraphValue => {
        const [x, { shape }] = [value(input), inputOf(call, input)];
        if (x.kind !== 'constant' && x.shape.join() === shape.join() && shape.length === 4) return x;
        const isFeatureVector =
          x.kind === 'computed' && x.shape.length === 2 && shape.join() === [1, 1, 1, x.shape[1]].join();
        only(isFeatureVector, `on [${shape.join(', ')}], which is not a map of the image`);
        return node({ kind: 'unflatten', x }, shape);
      };
      const constant = (input: string): Constant => {
        const x = value(input);
        only(x.kind === 'constant', `with a computed ${input}`);
        return x as Constant;
      };
      return record({ ...call, value, map, constant, only });
    });
  };
  const computed = (op: GraphOp, shape: readonly number[], seenAs: readonly number[] = shape): tf.TensorInfo =>
    recorder.tensorOf(node(op, shape), seenAs);
  const number = (value: number): Constant => ({
    kind: 'constant',
    name: `number_${numNumbers++}`,
    shape: [],
    values: Float32Array.of(value),
  });

  return { kernels, pads, kernel, computed, number };
}

export function node(op: GraphOp, shape: readonly number[]): GraphValue {
  return { kind: 'computed', shape, op };
}

export function inputOf({ inputs }: Pick<Call, 'inputs'>, name: string): tf.TensorInfo {
  return (inputs as tf.NamedTensorInfoMap)[name] as tf.TensorInfo;
}
