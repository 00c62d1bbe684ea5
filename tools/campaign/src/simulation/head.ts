// Each value of a simulated head names its position and the replica that it belongs to. So a shard or a checkpoint shows
// whether a row is in the wrong place, or is of another step.
import type { HostBuffer } from '@circlet/tensorflow';
import { HEAD } from '@circlet/training';
import type { Replica } from './history.ts';

/** A class has one value in each tensor. Hardly any number of workers divides the classes. */
export const NUM_CLASSES = 71;
export const HEAD_TENSORS: readonly string[] = [HEAD, `optimizer/momentum/${HEAD}`];
export const NUM_HEAD_VALUES: number = HEAD_TENSORS.length * NUM_CLASSES;
/** The only tensor that all ranks have. Its value is the ID of their replica. */
export const BACKBONE = 'backbone.weight';

/** Returns a replica's rows of a tensor of the head. */
export function rowsOf({ id }: Replica, name: string, firstClass: number, numClasses: number): Float32Array {
  const first = 1 + id * NUM_HEAD_VALUES + HEAD_TENSORS.indexOf(name) * NUM_CLASSES + firstClass;
  return new Float32Array(numClasses).map((_, at) => first + at);
}

export function isEqual(a: Float32Array, b: Float32Array): boolean {
  return a.length === b.length && a.every((value, at) => value === b[at]);
}

/** Returns a buffer over these values, which like a real one cannot be used after it has been disposed of. */
export function hostBuffer(values: Float32Array): HostBuffer {
  let isDisposed = false;
  const usable = (): Float32Array => {
    if (isDisposed) throw new Error('the buffer is disposed');
    return values;
  };
  return {
    spec: { shape: [values.length, 1], dtype: 'float32' },
    read: (begin, into) => into.set(usable().subarray(begin, begin + into.length)),
    write: (begin, piece) => usable().set(piece, begin),
    [Symbol.dispose]: () => void (isDisposed = true),
  };
}

export function valuesOf(buffer: HostBuffer): Float32Array {
  const values = new Float32Array(buffer.spec.shape[0] ?? 0);
  buffer.read(0, values);
  return values;
}
