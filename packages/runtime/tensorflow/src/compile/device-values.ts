import type { Pointer } from '../c-api/declarations.ts';
import { copyMemoryAsync } from '../c-api/foreign-memory.ts';
import { bytesPerElement, dtypeOf, numElements, toDims } from '../dtypes.ts';
import { newHandle, readHandle, readHandleSync } from '../eager/eager-binding.ts';
import type { DeviceTensor, HostArray, HostBuffer, TensorSpec, Variable } from '../engine.ts';
import { gpusOf, type Runtime } from '../runtime.ts';
import { call } from './call.ts';
import { stringAttribute, typeAttribute } from './graph.ts';
import { NativeBuffer } from './host-buffer.ts';
import { ATTRIBUTE } from '../native-binding.ts';
import { checked, checkedAsync } from '../status.ts';

/** A device tensor that owns a tensor handle of TensorFlow's eager context. */
export class NativeTensor implements DeviceTensor {
  readonly spec: TensorSpec;
  readonly #runtime: Runtime;
  #handle: Pointer | null;

  constructor(runtime: Runtime, spec: TensorSpec, handle: Pointer) {
    this.#runtime = runtime;
    this.spec = spec;
    this.#handle = handle;
  }

  get handle(): Pointer {
    if (this.#handle === null) {
      throw new Error('this device tensor was disposed; keep it until its last use has ended');
    }
    return this.#handle;
  }

  async read(): Promise<HostArray> {
    // A tensor in host memory is ready, and waking another thread would take longer than reading it.
    const read = gpusOf(this.#runtime).length === 0 ? readHandleSync : readHandle;
    return (await read(this.#runtime, this.handle)) as HostArray;
  }

  [Symbol.dispose](): void {
    if (this.#handle !== null) {
      this.#runtime.api.TFE_DeleteTensorHandle(this.#handle);
      this.#handle = null;
    }
  }
}

/** Copies values into a TensorFlow tensor in host memory. */
export function uploadTensor(runtime: Runtime, spec: TensorSpec, value: HostArray): NativeTensor {
  return new NativeTensor(runtime, spec, newHandle(runtime, spec.shape, dtypeOf(spec.dtype), value));
}

/** Returns the first GPU, if any. int32 and bool tensors stay on the host, where GPU kernels expect them. */
function gpuFor(runtime: Runtime, { dtype }: TensorSpec): string | undefined {
  return dtype === 'int32' || dtype === 'bool' ? undefined : gpusOf(runtime)[0]?.name;
}

/** Copies values to the device on which graphs use them. */
export function placeTensor(runtime: Runtime, spec: TensorSpec, value: HostArray): NativeTensor {
  const { api, context } = runtime;
  const gpu = gpuFor(runtime, spec);
  if (gpu === undefined) return uploadTensor(runtime, spec, value);
  using host = uploadTensor(runtime, spec, value);
  const handle = checked(api, 'upload', (status) =>
    api.TFE_TensorHandleCopyToDevice(host.handle, context, gpu, status),
  );
  return new NativeTensor(runtime, spec, handle);
}

/** Works like {@link uploadTensor} for the concatenation of some arrays, which pool threads copy. */
async function uploadParts(runtime: Runtime, spec: TensorSpec, parts: readonly HostArray[]): Promise<NativeTensor> {
  const { api } = runtime;
  const { shape } = spec;
  const dtype = dtypeOf(spec.dtype);
  const numBytes = numElements(shape) * bytesPerElement(dtype);
  const tensor = api.TF_AllocateTensor(dtype, toDims(shape), shape.length, numBytes);
  try {
    let address = api.TF_TensorData(tensor);
    const numGiven = parts.reduce((sum, part) => sum + part.byteLength, 0);
    if (address === null || numGiven !== numBytes) {
      const fault = address === null ? 'could not be allocated' : `got ${numGiven} bytes instead of ${numBytes}`;
      throw new RangeError(`a tensor of shape [${shape.join(', ')}] ${fault}`);
    }
    for (const part of parts) {
      await copyMemoryAsync(address, part);
      address += BigInt(part.byteLength);
    }
    return new NativeTensor(
      runtime,
      spec,
      checked(api, 'upload', (status) => api.TFE_NewTensorHandle(tensor, status)),
    );
  } finally {
    api.TF_DeleteTensor(tensor);
  }
}

/**
 * Works like {@link placeTensor} for a value, or for a list of its parts. The copy to the device waits for the kernels
 * that are queued, and does so on a pool thread.
 */
export async function placeTensorAsync(
  runtime: Runtime,
  spec: TensorSpec,
  value: HostArray | readonly HostArray[],
): Promise<NativeTensor> {
  const { api, context } = runtime;
  const uploaded = ArrayBuffer.isView(value)
    ? uploadTensor(runtime, spec, value)
    : await uploadParts(runtime, spec, value);
  const gpu = gpuFor(runtime, spec);
  if (gpu === undefined) return uploaded;
  using host = uploaded;
  const handle = await checkedAsync<Pointer>(api, 'upload', (status, done) =>
    api.TFE_TensorHandleCopyToDevice.async(host.handle, context, gpu, status, done),
  );
  return new NativeTensor(runtime, spec, handle);
}

/** A weight or another piece of state, held in a TensorFlow resource variable. */
export class NativeVariable implements Variable {
  readonly name: string;
  readonly spec: TensorSpec;
  readonly resource: Pointer;
  readonly #runtime: Runtime;

  /** @param sharedName - TensorFlow's key for the storage. Variables with the same key would share their value. */
  constructor(runtime: Runtime, name: string, sharedName: string, spec: TensorSpec, initial: HostArray | HostBuffer) {
    this.#runtime = runtime;
    this.name = name;
    this.spec = spec;
    const [resource] = call(runtime, 'VarHandleOp', [], /* numOutputs */ 1, {
      attributes: [
        stringAttribute('container', ''),
        stringAttribute('shared_name', sharedName),
        typeAttribute('dtype', dtypeOf(spec.dtype)),
        { name: 'shape', type: ATTRIBUTE.SHAPE, value: spec.shape },
      ],
    });
    this.resource = resource as Pointer;
    this.#assign(initial);
  }

  snapshot(): DeviceTensor {
    const [value] = call(this.#runtime, 'ReadVariableOp', [this.resource], /* numOutputs */ 1, {
      attributes: [typeAttribute('dtype', dtypeOf(this.spec.dtype))],
    });
    return new NativeTensor(this.#runtime, this.spec, value as Pointer);
  }

  readSync(): HostArray {
    using value = this.snapshot() as NativeTensor;
    return readHandleSync(this.#runtime, value.handle) as HostArray;
  }

  async hold(): Promise<HostBuffer> {
    const { api } = this.#runtime;
    this.#allowSharing();
    using value = this.snapshot() as NativeTensor;
    const tensor = await checkedAsync<Pointer>(api, 'read', (status, done) =>
      api.TFE_TensorHandleResolve.async(value.handle, status, done),
    );
    return new NativeBuffer(this.#runtime, this.spec, tensor);
  }

  write(value: HostArray | HostBuffer): void {
    if (!ArrayBuffer.isView(value)) this.#allowSharing();
    this.#assign(value);
  }

  /**
   * Once a graph has accessed single rows, TensorFlow copies the whole variable whenever it is read or assigned. This
   * returns it to copy-on-write until the next such access.
   */
  #allowSharing(): void {
    call(this.#runtime, 'DisableCopyOnRead', [this.resource], /* numOutputs */ 0);
  }

  #assign(value: HostArray | HostBuffer): void {
    using tensor = ArrayBuffer.isView(value)
      ? uploadTensor(this.#runtime, this.spec, value)
      : new NativeTensor(this.#runtime, this.spec, (value as NativeBuffer).toHandle());
    call(this.#runtime, 'AssignVariableOp', [this.resource, tensor.handle], /* numOutputs */ 0, {
      attributes: [typeAttribute('dtype', dtypeOf(this.spec.dtype))],
    });
  }

  [Symbol.dispose](): void {
    call(this.#runtime, 'DestroyResourceOp', [this.resource], /* numOutputs */ 0);
    this.#runtime.api.TFE_DeleteTensorHandle(this.resource);
  }
}
