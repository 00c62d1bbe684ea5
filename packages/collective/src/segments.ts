/** A range of a buffer's elements. `end` is exclusive. */
export interface Segment {
  readonly begin: number;
  readonly end: number;
}

/**
 * Splits `length` elements into one segment for each rank. The first `length mod size` segments have one more element.
 * If there are fewer elements than ranks, the last segments are empty.
 */
export function evenSegments(length: number, size: number): Segment[] {
  const short = Math.floor(length / size);
  const numLong = length % size;
  return Array.from({ length: size }, (_, index) => {
    const begin = index * short + Math.min(index, numLong);
    return { begin, end: begin + short + (index < numLong ? 1 : 0) };
  });
}

/** Returns consecutive segments of the given lengths. */
export function segmentsOf(counts: readonly number[]): Segment[] {
  let begin = 0;
  return counts.map((count) => {
    const segment = { begin, end: begin + count };
    begin = segment.end;
    return segment;
  });
}

/** Cuts a segment into chunks, one per message. An empty one gives one empty chunk, as the next rank awaits one. */
export function chunksOf(segment: Segment, chunkLength: number): Segment[] {
  const chunks: Segment[] = [];
  for (let begin = segment.begin; begin < segment.end; begin += chunkLength) {
    chunks.push({ begin, end: Math.min(begin + chunkLength, segment.end) });
  }
  return chunks.length === 0 ? [segment] : chunks;
}

/** Returns `index` modulo `size`, which is never negative. */
export function wrap(index: number, size: number): number {
  return ((index % size) + size) % size;
}
