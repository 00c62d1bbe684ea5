import type { Pointer } from '../c-api/declarations.ts';
import { detachView, flushView, viewMemory } from '../c-api/foreign-memory.ts';
import { DT } from '../dtypes.ts';
import { newHostTensor } from '../eager/host-tensor.ts';
import type { Runtime } from '../runtime.ts';
import { checked } from '../status.ts';

/**
 * The values of a flat float32 tensor in host memory, for reading and writing. This may be the tensor's own memory or a copy of
 * it, so the only way to hand changed values to TensorFlow is `toHandle`.
 */
export interface HostView extends Disposable {
  readonly values: Float32Array;
  /** Returns a new handle, which the caller owns, of the memory behind `values`. */
  toHandle(): Pointer;
}

/**
 * Opens a host view of a tensor. With `CIRCLET_COPY_HOST_VIEWS=1` the view is always a copy, as it is for a tensor on a GPU, so
 * that tests on a CPU notice code that expects its writes to reach the original.
 */
export function hostView({ api }: Runtime, handle: Pointer, length: number): HostView {
  let tensor = checked(api, 'read', (status) => api.TFE_TensorHandleResolve(handle, status));
  let values = new Float32Array(viewMemory(api.TF_TensorData(tensor), 4 * length));
  const close = (): void => {
    detachView(values);
    api.TF_DeleteTensor(tensor);
  };
  if (process.env['CIRCLET_COPY_HOST_VIEWS'] === '1') {
    const copy = newHostTensor(api, [length], DT.FLOAT, values);
    close();
    tensor = copy;
    values = new Float32Array(viewMemory(api.TF_TensorData(copy), 4 * length));
  }
  return {
    values,
    toHandle() {
      flushView(api, tensor, values);
      return checked(api, 'upload', (status) => api.TFE_NewTensorHandle(tensor, status));
    },
    [Symbol.dispose]: close,
  };
}
