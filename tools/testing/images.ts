import type { ImageBatch } from '@circlet/data';

/** A small generator of whole numbers below 2³² (mulberry32), so that batches are the same on every machine. */
function numbers(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)) ^ mixed;
    return (mixed ^ (mixed >>> 14)) >>> 0;
  };
}

export interface BatchOptions {
  readonly size: number;
  readonly numClasses: number;
  readonly pixels?: number;
  readonly seed?: number;
}

/** Images of a colour gradient that belongs to the class, under noise; classes take turns. */
export function batchOf({ size, numClasses, pixels = 8 * 8, seed = 1 }: BatchOptions): ImageBatch {
  const next = numbers(seed);
  const labels = Int32Array.from({ length: size }, (_, sample) => sample % numClasses);
  const images = new Uint8Array(size * pixels * 3);
  for (let sample = 0; sample < size; sample += 1) {
    const tint = numbers(1000 + (labels[sample] ?? 0));
    const colour = [tint() % 200, tint() % 200, tint() % 200];
    for (let i = 0; i < pixels * 3; i += 1) {
      images[sample * pixels * 3 + i] = (colour[i % 3] ?? 0) + (next() % 56);
    }
  }
  return { images, labels, items: Int32Array.from({ length: size }, (_, sample) => sample) };
}

/** Cuts a global batch into micro-batches, in order. The first ones take the remainder. */
export function shardsOf(batch: ImageBatch, numShards: number): ImageBatch[] {
  const { length } = batch.labels;
  const pixels = batch.images.length / length;
  const firstOf = (shard: number): number =>
    shard * Math.floor(length / numShards) + Math.min(shard, length % numShards);
  return Array.from({ length: numShards }, (_, shard) => ({
    images: batch.images.slice(firstOf(shard) * pixels, firstOf(shard + 1) * pixels),
    labels: batch.labels.slice(firstOf(shard), firstOf(shard + 1)),
    items: batch.items.slice(firstOf(shard), firstOf(shard + 1)),
  }));
}
