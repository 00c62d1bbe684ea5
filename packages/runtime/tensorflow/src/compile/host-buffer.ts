import type { CApi, Pointer } from '../c-api/declarations.ts';
import { copyMemory, discardMemory } from '../c-api/foreign-memory.ts';
import { DT, numElements, toDims } from '../dtypes.ts';
import type { HostBuffer, TensorSpec } from '../engine.ts';
import { gpusOf, type Runtime } from '../runtime.ts';
import { checked } from '../status.ts';

/** A host buffer that owns a TF_Tensor. */
export class NativeBuffer implements HostBuffer {
  readonly spec: TensorSpec;
  readonly #api: CApi;
  readonly #isPageable: boolean;
  #tensor: Pointer | null;

  /** @param tensor - Default: a new one, which is not initialized. */
  constructor(runtime: Runtime, spec: TensorSpec, tensor?: Pointer) {
    const { api } = runtime;
    const { shape } = spec;
    const numBytes = Float32Array.BYTES_PER_ELEMENT * numElements(shape);
    this.spec = spec;
    this.#api = api;
    // With a GPU, host memory may be pinned for it.
    this.#isPageable = gpusOf(runtime).length === 0;
    this.#tensor = tensor ?? api.TF_AllocateTensor(DT.FLOAT, toDims(shape), shape.length, numBytes);
  }

  read(begin: number, into: Float32Array): void {
    copyMemory(into, this.#addressOf(begin, into.length), into.byteLength);
  }

  write(begin: number, values: Float32Array): void {
    copyMemory(this.#addressOf(begin, values.length), values, values.byteLength);
  }

  /** Returns a new handle of the same memory, which the caller owns. */
  toHandle(): Pointer {
    this.#addressOf(0, 0);
    return checked(this.#api, 'upload', (status) => this.#api.TFE_NewTensorHandle(this.#tensor as Pointer, status));
  }

  /** The range may come from another process, and `memcpy` checks nothing. */
  #addressOf(begin: number, length: number): Pointer {
    const address = this.#tensor === null ? null : this.#api.TF_TensorData(this.#tensor);
    if (address === null) throw new Error('this host buffer was disposed, or its memory could not be allocated');
    if (!(begin >= 0 && begin + length <= numElements(this.spec.shape)))
      throw new RangeError(
        `a tensor of shape [${this.spec.shape.join(', ')}] has no ${length} values from ${begin} on`,
      );
    return address + BigInt(Float32Array.BYTES_PER_ELEMENT * begin);
  }

  [Symbol.dispose](): void {
    const [api, tensor] = [this.#api, this.#tensor];
    if (tensor === null) return;
    // TensorFlow's pool would keep gigabytes for good. `TF_TensorMaybeMove` returns null if another tensor shares them.
    const address = this.#isPageable && api.TF_TensorMaybeMove(tensor) !== null ? api.TF_TensorData(tensor) : null;
    if (address !== null) discardMemory(address, Number(api.TF_TensorByteSize(tensor)));
    api.TF_DeleteTensor(tensor);
    this.#tensor = null;
  }
}
