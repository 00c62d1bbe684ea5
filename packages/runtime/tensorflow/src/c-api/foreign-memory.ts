import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { cLibrary } from '@circlet/common/system';
import koffi from 'koffi';
import type { CApi, NativeFunction, Pointer } from './declarations.ts';

type Transfer = (this: ArrayBuffer, newLength: 0) => ArrayBuffer;

let transfer: Transfer | undefined;

/** Electron's V8 forbids arrays over memory that it has not allocated, so every view is a copy there. */
const ARE_VIEWS_COPIES = 'electron' in process.versions;

let memcpy: NativeFunction | undefined;

function copy(target: Pointer | ArrayBufferLike, source: Pointer | ArrayBufferLike, numBytes: number): void {
  memcpy ??= cLibrary().func('void memcpy(void *target, const void *source, size_t size)');
  memcpy(target, source, numBytes);
}

/** Returns a view of TensorFlow's memory. Call `flushView` after writing, and `detachView` before TensorFlow frees the memory. */
export function viewMemory(address: Pointer | null, numBytes: number): ArrayBuffer {
  if (numBytes === 0 || address === null) return new ArrayBuffer(0);
  if (!ARE_VIEWS_COPIES) return koffi.view(address, numBytes);
  const view = new ArrayBuffer(numBytes);
  copy(view, address, numBytes);
  return view;
}

/** Makes sure that a tensor holds what was written to the view of its memory. */
export function flushView(api: CApi, tensor: Pointer, { buffer }: ArrayBufferView): void {
  if (ARE_VIEWS_COPIES && buffer.byteLength > 0) copy(api.TF_TensorData(tensor) as Pointer, buffer, buffer.byteLength);
}

/**
 * Detaches a view, so that code which still holds it sees an empty array instead of freed memory. V8 then also stops
 * counting it as external memory. It would otherwise start a full garbage collection for every 64 MB of views, which
 * cost two workers with IResNet100 a tenth of each step.
 */
export function detachView(view: Float32Array | Uint8Array): void {
  transfer ??= arrayBufferTransfer();
  if (view.length > 0) transfer.call(view.buffer as ArrayBuffer, 0);
}

/** Returns ArrayBuffer.prototype.transfer (ES2024). Node 20 has it behind a flag that affects only new contexts. */
function arrayBufferTransfer(): Transfer {
  const builtIn = (ArrayBuffer.prototype as { transfer?: Transfer }).transfer;
  if (builtIn !== undefined) return builtIn;
  setFlagsFromString('--harmony-rab-gsab-transfer');
  return runInNewContext('ArrayBuffer.prototype.transfer') as Transfer;
}
