/** A range of a tensor's values, in row-major order. */
export interface TensorRange {
  readonly name: string;
  readonly begin: number;
  readonly end: number;
}

/** A smaller slice would not be worth the overhead of executing a graph. */
const MIN_SLICE_VALUES = 65_536;
/** Each slice needs its own graph, so there are at most this many unless the replica has more than 2²⁸ values. */
const MAX_SLICES = 64;
/** `bitHash` accepts at most this many values. */
const MAX_SLICE_VALUES = 2 ** 22;

/**
 * Returns into how many slices a rank's replica of the weights and optimizer state is divided. The ranks compare the
 * hash of one slice in each step to detect corruption, so a slice must be quick to hash.
 */
export function numReplicaSlices(numValues: number): number {
  const preferred = Math.min(MAX_SLICES, Math.ceil(numValues / MIN_SLICE_VALUES));
  return Math.max(1, preferred, Math.ceil(numValues / MAX_SLICE_VALUES));
}

/** Divides the concatenated tensors into slices whose lengths differ by at most one. Some slices may be empty. */
export function sliceReplica(
  tensors: readonly { readonly name: string; readonly length: number }[],
  numSlices: number,
): readonly (readonly TensorRange[])[] {
  const total = tensors.reduce((sum, { length }) => sum + length, 0);
  const slices: TensorRange[][] = Array.from({ length: numSlices }, () => []);
  let offset = 0;
  for (const { name, length } of tensors) {
    for (let begin = 0; begin < length;) {
      const index = sliceAt(offset + begin, total, numSlices);
      const end = Math.min(length, sliceStart(index + 1, total, numSlices) - offset);
      slices[index]?.push({ name, begin, end });
      begin = end;
    }
    offset += length;
  }
  return slices;
}

function sliceStart(slice: number, total: number, numSlices: number): number {
  return Math.floor((slice * total) / numSlices);
}

/** Returns the slice for which `sliceStart(slice) ≤ position < sliceStart(slice + 1)`. */
function sliceAt(position: number, total: number, numSlices: number): number {
  return Math.ceil(((position + 1) * numSlices) / total) - 1;
}
