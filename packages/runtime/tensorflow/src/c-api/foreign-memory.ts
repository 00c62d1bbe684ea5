import { cLibrary } from '@circlet/common/system';
import koffi from 'koffi';
import type { NativeFunction, Pointer } from './declarations.ts';

/** Electron's V8 forbids arrays over memory that it has not allocated, so every view is a copy there. */
const ARE_VIEWS_COPIES = 'electron' in process.versions;

let memcpy: NativeFunction | undefined;

type Memory = Pointer | ArrayBufferLike | ArrayBufferView;

function copyFunction(): NativeFunction {
  return (memcpy ??= cLibrary().func('void memcpy(void *target, const void *source, size_t size)'));
}

export function copyMemory(target: Memory, source: Memory, numBytes: number): void {
  copyFunction()(target, source, numBytes);
}

/** Copies an array on a pool thread. */
export async function copyMemoryAsync(target: Pointer, source: ArrayBufferView): Promise<void> {
  await new Promise((resolve, reject) => {
    // The callback holds the array, so that it is not collected meanwhile.
    copyFunction().async(target, source, source.byteLength, (error: Error | null) =>
      error == null ? resolve(source) : reject(error),
    );
  });
}

let madvise: NativeFunction | undefined;
const MADV_DONTNEED = 4;
/** This is a multiple of every page size. */
const BLOCK_BYTES = 2n ** 21n;

/** On Linux, gives the whole blocks of this memory back to the system. Their contents are lost. */
export function discardMemory(address: Pointer, numBytes: number): void {
  const begin = ((address + BLOCK_BYTES - 1n) / BLOCK_BYTES) * BLOCK_BYTES;
  const end = ((address + BigInt(numBytes)) / BLOCK_BYTES) * BLOCK_BYTES;
  if (process.platform !== 'linux' || end <= begin) return;
  madvise ??= cLibrary().func('int madvise(void *address, size_t size, int advice)');
  madvise(begin, end - begin, MADV_DONTNEED);
}

/** Returns a view of TensorFlow's memory. Call `flushView` after writing, and `detachView` before TensorFlow frees the memory. */
export function viewMemory(address: Pointer | null, numBytes: number): ArrayBuffer {
  if (numBytes === 0 || address === null) return new ArrayBuffer(0);
  if (!ARE_VIEWS_COPIES) return koffi.view(address, numBytes);
  const view = new ArrayBuffer(numBytes);
  copyMemory(view, address, numBytes);
  return view;
}

/** Smaller views are too few to add up to much. */
const MIN_STAND_IN_BYTES = 2 ** 18;

/**
 * Opens and detaches views that come and go in every step, without starting garbage collections. V8 starts a full one
 * whenever its count of external memory has risen by 64 MB or less, as it does with a few buckets in flight. So each
 * detached view leaves a stand-in of its size, which nothing can reach, until the next view of that size replaces it.
 */
export class RecurringViews {
  readonly #standIns = new Map<number, Uint8Array[]>();

  // Both methods add before they subtract, because V8 measures from the lowest count that it has seen.
  open(address: Pointer | null, length: number): Float32Array {
    const view = new Float32Array(viewMemory(address, Float32Array.BYTES_PER_ELEMENT * length));
    const standIn = this.#standIns.get(length)?.pop();
    if (standIn !== undefined) detachView(standIn);
    return view;
  }

  detach(view: Float32Array, address: Pointer | null): void {
    if (!ARE_VIEWS_COPIES && view.byteLength >= MIN_STAND_IN_BYTES) {
      const standIns = this.#standIns.get(view.length) ?? [];
      standIns.push(new Uint8Array(viewMemory(address, view.byteLength)));
      this.#standIns.set(view.length, standIns);
    }
    detachView(view);
  }
}

/** Makes sure that the memory holds what was written to its view. */
export function flushView(address: Pointer | null, { buffer }: ArrayBufferView): void {
  if (ARE_VIEWS_COPIES && buffer.byteLength > 0) copyMemory(address as Pointer, buffer, buffer.byteLength);
}

/**
 * Detaches a view, so that code which still holds it sees an empty array instead of freed memory. V8 then also stops
 * counting it as external memory.
 */
export function detachView(view: Float32Array | Uint8Array): void {
  if (view.length > 0) (view.buffer as ArrayBuffer).transfer(0);
}
