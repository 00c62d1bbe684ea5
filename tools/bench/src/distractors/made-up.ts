import type { LabelledEmbeddings } from '@circlet/evaluation';

// Shapes: D = dimension.

/** A block of distractors has this many rows, or 16 MiB at 512 dimensions. */
const BLOCK = 8192;

/** The noise around a person's center, which gives two of their probes a cosine of about 1 / (1 + SPREAD²). */
const SPREAD = 2;

/** Returns synthetic probe embeddings, which are assigned to the people in rotation. */
export function probesOf(count: number, people: number, dimension: number): LabelledEmbeddings {
  const centres = gaussian(people * dimension, 1);
  const noise = gaussian(count * dimension, 2);
  const embeddings = noise.map((value, place) => {
    const person = Math.floor(place / dimension) % people;
    return (centres[person * dimension + (place % dimension)] as number) + SPREAD * value;
  });
  return { embeddings, dimension, labels: Int32Array.from({ length: count }, (_, index) => index % people) };
}

/** Yields blocks of random distractor embeddings. Each block is seeded with its first index. */
export function* distractorBlocks(first: number, end: number, dimension: number): Generator<Float32Array> {
  for (let begin = first; begin < end; begin += BLOCK) {
    yield gaussian(Math.min(BLOCK, end - begin) * dimension, 1000 + begin);
  }
}

/** Returns nearly normal values as sums of four uniform ones, which is fast. */
function gaussian(count: number, seed: number): Float32Array<ArrayBuffer> {
  let state = (seed * 0x9e3779b1) >>> 0 || 1;
  const next = (): number => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
  return Float32Array.from({ length: count }, () => next() + next() + next() + next() - 2);
}
