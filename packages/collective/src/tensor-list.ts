import { chunksOf, type Segment } from './segments.ts';

/** Treats several tensors as their concatenation without copying them, so that a gradient bucket is reduced in place. */
export class TensorList {
  readonly length: number;
  /** Each tensor with its range of elements in the concatenation. */
  readonly tensors: readonly (Segment & { readonly values: Float32Array })[];

  constructor(values: readonly Float32Array[]) {
    let end = 0;
    this.tensors = values.map((tensor) => {
      const begin = end;
      end += tensor.length;
      return { values: tensor, begin, end };
    });
    this.length = end;
  }

  /** Returns a view of each tensor that the segment overlaps. */
  slices(segment: Segment): Float32Array[] {
    return this.#overlaps(segment).map(({ values }) => values);
  }

  /**
   * Cuts a segment into chunks of at most `chunkLength` elements, each within one tensor. An empty segment gives one empty chunk.
   * Ranks whose tensors have the same lengths get the same chunks.
   */
  chunksOf(segment: Segment, chunkLength: number): Segment[] {
    const overlaps = this.#overlaps(segment);
    return overlaps.length === 0 ? [segment] : overlaps.flatMap((overlap) => chunksOf(overlap, chunkLength));
  }

  /** Returns a view of a chunk from `chunksOf`. */
  at(chunk: Segment): Float32Array {
    const tensor = this.tensors.find(({ end }) => chunk.begin < end);
    return tensor?.values.subarray(chunk.begin - tensor.begin, chunk.end - tensor.begin) ?? EMPTY;
  }

  #overlaps(segment: Segment): (Segment & { readonly values: Float32Array })[] {
    return this.tensors.flatMap((tensor) => {
      const [begin, end] = [Math.max(segment.begin, tensor.begin), Math.min(segment.end, tensor.end)];
      return begin < end
        ? [{ begin, end, values: tensor.values.subarray(begin - tensor.begin, end - tensor.begin) }]
        : [];
    });
  }
}

const EMPTY = new Float32Array(0);
