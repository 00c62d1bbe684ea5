import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import koffi from 'koffi';
import type { Pointer } from './declarations.ts';

type Transfer = (this: ArrayBuffer, newLength: 0) => ArrayBuffer;

let transfer: Transfer | undefined;

/** Returns TensorFlow's memory as an array, without a copy. Call `detachView` on it before TensorFlow frees the memory. */
export function viewFloats(address: Pointer | null, length: number): Float32Array {
  return length === 0 || address === null ? new Float32Array(0) : new Float32Array(koffi.view(address, 4 * length));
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
