import * as tf from '@tensorflow/tfjs-core';
import { UnsupportedOpError } from '../errors.ts';
import { assertSupported, UnsupportedForm } from './builders.ts';
import { type Constant, type GraphValue, isBatchSized } from './graph.ts';
import type { RecordedKernels } from './kernel-recording.ts';
import { layerKernels } from './layer-kernels.ts';
import { filledLike, tensorKernels } from './tensor-kernels.ts';
import { transformerKernels } from './transformer-kernels.ts';

const BACKEND = 'circlet-recorder';

const KERNELS: RecordedKernels = { ...tensorKernels, ...layerKernels, ...transformerKernels };

/** tfjs must see the results of these kernels as booleans, although the graph holds zeros and ones. */
const BOOLEAN_KERNEL = /^(?:Greater|Less|Equal|NotEqual|Logical)/;

/**
 * Runs `body` on a tracing backend, whose ops build a graph for export instead of computing, like `torch.fx`. The body
 * gets the symbolic images, and functions that create a named constant and that return a tensor's graph node. Tensors
 * that it creates from numbers become constants. The previous backend is restored afterwards.
 */
export async function recording<T>(
  imagesShape: readonly number[],
  body: (make: {
    images: tf.Tensor;
    constant(value: Omit<Constant, 'kind'>): tf.Tensor;
    valueOf(tensor: tf.Tensor): GraphValue;
  }) => T,
): Promise<T> {
  const previousBackend = tf.getBackend() as string | undefined;
  const images: GraphValue = { kind: 'input', shape: imagesShape };
  const backend = new RecorderBackend(images);
  tf.registerBackend(BACKEND, () => backend);
  for (const [kernelName, record] of Object.entries(KERNELS)) {
    tf.registerKernel({
      kernelName,
      backendName: BACKEND,
      kernelFunc: (call) => backend.run(kernelName, record, call),
    });
  }
  try {
    await tf.setBackend(BACKEND);
    const symbolic = (value: GraphValue): tf.Tensor => tf.engine().makeTensorFromTensorInfo(backend.tensorOf(value));
    tf.engine().startScope();
    try {
      return body({
        images: symbolic(images),
        constant: (value) => symbolic({ kind: 'constant', ...value }),
        valueOf: (tensor) => backend.valueFor(tensor),
      });
    } finally {
      tf.engine().endScope();
    }
  } finally {
    for (const kernelName of Object.keys(KERNELS)) tf.unregisterKernel(kernelName, BACKEND);
    if (previousBackend) await tf.setBackend(previousBackend);
    tf.removeBackend(BACKEND);
  }
}

class RecorderBackend extends tf.KernelBackend {
  private values = new Map<object, GraphValue>();
  private numLiterals = 0;
  private readonly images: GraphValue;

  constructor(images: GraphValue) {
    super();
    this.images = images;
  }

  /** Records one call of a kernel. @throws UnsupportedOpError */
  run(
    name: string,
    record: RecordedKernels[string],
    call: Parameters<tf.KernelFunc>[0],
  ): tf.TensorInfo | tf.TensorInfo[] {
    const { attrs = {} } = call;
    const tensors = Object.entries(call.inputs).filter((entry): entry is [string, tf.TensorInfo] => entry[1] != null);
    const inputs = Object.fromEntries(tensors.map(([input, tensor]) => [input, this.valueFor(tensor)]));
    const value = (input: string): GraphValue => inputs[input] as GraphValue;
    const constant = (input: string): Constant => {
      const x = value(input);
      assertSupported(x.kind === 'constant', `with a computed ${input}`);
      return x;
    };
    // A result has the dtype of the first input. Select begins with its condition, so its true branch `t` counts.
    const dtypeSource = call.inputs['t'] ?? tensors[0]?.[1];
    const dtype = BOOLEAN_KERNEL.test(name)
      ? 'bool'
      : ((attrs['dtype'] as tf.DataType | undefined) ?? dtypeSource?.dtype);
    try {
      const result = record({ inputs, attrs, images: this.images, value, constant });
      return Array.isArray(result) ? result.map((each) => this.tensorOf(each, dtype)) : this.tensorOf(result, dtype);
    } catch (error) {
      if (!(error instanceof UnsupportedForm)) throw error;
      throw new UnsupportedOpError(`${name.replace(/^Circlet/, '')} ${error.message}`);
    }
  }

  /** Returns a placeholder tensor for a graph value. */
  tensorOf(value: GraphValue, dtype: tf.DataType = 'float32'): tf.TensorInfo {
    const dataId = {};
    this.values.set(dataId, value);
    return { dataId, shape: [...value.shape], dtype };
  }

  valueFor({ dataId, shape }: tf.TensorInfo): GraphValue {
    // A tensor of another backend is a constant that the network made before it ran.
    return this.values.get(dataId) ?? this.literal(tf.engine().readSync(dataId), shape);
  }

  override write(values: tf.BackendValues, shape: number[]): object {
    return this.tensorOf(this.literal(values, shape)).dataId;
  }

  /** Turns literal values into a constant of the graph. Only a repeated number can be sized for any batch. */
  private literal(data: tf.BackendValues, shape: readonly number[]): GraphValue {
    const values = Float32Array.from(data as Float32Array);
    if (!shape.some(isBatchSized)) return { kind: 'constant', name: `constant_${this.numLiterals++}`, shape, values };
    const [first = 0] = values;
    if (values.every((value) => value === first)) return filledLike(first, shape, this.images);
    throw new UnsupportedOpError('tensor with a value for each image of the batch');
  }

  override numDataIds(): number {
    return this.values.size;
  }

  override disposeData(dataId: object): boolean {
    return this.values.delete(dataId);
  }

  override floatPrecision(): 32 {
    return 32;
  }

  override epsilon(): number {
    return 1e-7;
  }

  // Placeholders share no data, so their references need no counting.
  override incRef(): void {
    return;
  }

  override refCount(): number {
    return 1;
  }

  override dispose(): void {
    this.values.clear();
  }
}
