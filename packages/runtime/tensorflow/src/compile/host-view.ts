import type { Pointer } from '../c-api/declarations.ts';
import { flushView, type RecurringViews } from '../c-api/foreign-memory.ts';
import { DT, toDims } from '../dtypes.ts';
import { newHostTensor, readHostTensor } from '../eager/host-tensor.ts';
import type { Runtime } from '../runtime.ts';
import { checked } from '../status.ts';

/**
 * The values of a flat float32 tensor in host memory, for reading and writing. This may be the tensor's own memory or a copy of
 * it, so the only way to hand changed values to TensorFlow is `toHandle`.
 */
export interface HostView extends Disposable {
  /** The values in consecutive pieces, which are empty once the view is disposed. */
  readonly pieces: readonly Float32Array[];
  /** Returns a new handle, which the caller owns, of the memory behind `pieces`. */
  toHandle(): Pointer;
  /** Disposes of the view only when nothing refers to its pieces any more. Disposing of it then does nothing. */
  abandon(): void;
}

const abandoned = new FinalizationRegistry<() => void>((onCollected) => onCollected());

/** Deletes a tensor once all these buffers are collected. The callback must not share a closure with them. */
function deleteAfter(api: Runtime['api'], tensor: Pointer, buffers: readonly object[]): void {
  let numLeft = buffers.length;
  const onCollected = (): void => void (--numLeft === 0 && api.TF_DeleteTensor(tensor));
  for (const buffer of buffers) abandoned.register(buffer, onCollected);
}

/**
 * Opens a host view of a tensor. With `CIRCLET_COPY_HOST_VIEWS=1` the view is always a copy, as it is for a tensor on a GPU, so
 * that tests on a CPU notice code that expects its writes to reach the original.
 *
 * @param lengths - The lengths of the pieces, which add up to the tensor's.
 */
export function hostView(
  { api }: Runtime,
  handle: Pointer,
  views: RecurringViews,
  lengths: readonly number[],
): HostView {
  let tensor = checked(api, 'read', (status) => api.TFE_TensorHandleResolve(handle, status));
  if (process.env['CIRCLET_COPY_HOST_VIEWS'] === '1') {
    const values = readHostTensor(api, tensor) as Float32Array;
    api.TF_DeleteTensor(tensor);
    tensor = newHostTensor(api, [values.length], DT.FLOAT, values);
  }
  return viewOf(api, tensor, views, lengths);
}

/** Opens a view of a new tensor, in one piece whose values are not initialized. */
export function emptyHostView({ api }: Runtime, views: RecurringViews, length: number): HostView {
  const tensor = api.TF_AllocateTensor(DT.FLOAT, toDims([length]), 1, Float32Array.BYTES_PER_ELEMENT * length);
  return viewOf(api, tensor, views, [length]);
}

/** The view owns the tensor. */
function viewOf(api: Runtime['api'], tensor: Pointer, views: RecurringViews, lengths: readonly number[]): HostView {
  let next = api.TF_TensorData(tensor);
  const opened = lengths.map((length) => {
    const address = next;
    if (next !== null) next += BigInt(Float32Array.BYTES_PER_ELEMENT * length);
    return { address, piece: views.open(address, length) };
  });
  let isAbandoned = false;
  return {
    pieces: opened.map(({ piece }) => piece),
    toHandle() {
      for (const { address, piece } of opened) flushView(address, piece);
      return checked(api, 'upload', (status) => api.TFE_NewTensorHandle(tensor, status));
    },
    abandon() {
      isAbandoned = true;
      deleteAfter(
        api,
        tensor,
        opened.map(({ piece }) => piece.buffer),
      );
    },
    [Symbol.dispose]() {
      if (isAbandoned) return;
      for (const { address, piece } of opened) views.detach(piece, address);
      api.TF_DeleteTensor(tensor);
    },
  };
}
