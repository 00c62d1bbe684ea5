import * as tf from '@tensorflow/tfjs-core';
import type { Recorder } from './kernel-recording.ts';
import { recordedKernels } from './recorded-kernels.ts';
import type { Constant, GraphValue } from './graph.ts';

const BACKEND = 'circlet-recorder';

/**
 * Runs `body` on a tracing backend, whose ops build a graph for export instead of computing, like `torch.fx`. The body
 * gets functions that create a symbolic input or a named constant, and that return a tensor's graph node. Tensors that
 * it creates from numbers become constants. The previous backend is restored afterwards.
 */
export async function recording<T>(
  body: (make: {
    input(shape: readonly number[]): tf.Tensor;
    constant(value: Omit<Constant, 'kind'>): tf.Tensor;
    valueOf(tensor: tf.Tensor): GraphValue;
  }) => T,
): Promise<T> {
  const previousBackend = tf.getBackend() as string | undefined;
  const backend = new RecorderBackend();
  tf.registerBackend(BACKEND, () => backend);
  const kernels = recordedKernels(backend);
  for (const [kernelName, kernelFunc] of kernels) tf.registerKernel({ kernelName, backendName: BACKEND, kernelFunc });
  try {
    await tf.setBackend(BACKEND);
    const symbolic = (value: GraphValue): tf.Tensor => {
      const { dataId, shape } = backend.tensorOf(value, value.shape);
      return tf.engine().makeTensorFromDataId(dataId, shape, 'float32');
    };
    tf.engine().startScope();
    try {
      return body({
        input: (shape) => symbolic({ kind: 'input', shape }),
        constant: (value) => symbolic({ kind: 'constant', ...value }),
        valueOf: (tensor) => backend.valueFor(tensor),
      });
    } finally {
      tf.engine().endScope();
    }
  } finally {
    for (const [kernelName] of kernels) tf.unregisterKernel(kernelName, BACKEND);
    if (previousBackend) await tf.setBackend(previousBackend);
    tf.removeBackend(BACKEND);
  }
}

class RecorderBackend extends tf.KernelBackend implements Recorder {
  private values = new Map<object, GraphValue>();
  private made = 0;

  tensorOf(value: GraphValue, shape: readonly number[]): tf.TensorInfo {
    const dataId = {};
    this.values.set(dataId, value);
    return { dataId, shape: [...shape], dtype: 'float32' };
  }

  valueFor({ dataId, shape }: tf.TensorInfo): GraphValue {
    // A tensor of another backend is a constant that the network made before it ran.
    return this.values.get(dataId) ?? (this.values.get(this.write(tf.engine().readSync(dataId), shape)) as GraphValue);
  }

  /** Turns literal values into a constant of the graph. */
  override write(values: tf.BackendValues, shape: number[]): object {
    const name = `constant_${this.made++}`;
    return this.tensorOf({ kind: 'constant', name, shape, values: Float32Array.from(values as Float32Array) }, shape)
      .dataId;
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
