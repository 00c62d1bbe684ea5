import { keyedRandom } from '@circlet/data';
import { describe, expect, it } from 'vitest';
import { groupVectors } from '../src/group-vectors.ts';
import { neighbourGraph } from '../src/neighbour-graph.ts';
import { dot } from '../src/score-labels.ts';
import { randomVector, range } from './support/inputs.ts';

/** Returns unit vectors of classes with the given sizes, and the rows of each class. */
function classes(sizes: readonly number[], noise: number, shared = 0): { vectors: Float32Array[]; rows: number[][] } {
  const random = keyedRandom(7);
  const vectors: Float32Array[] = [];
  const rows = sizes.map((size) => {
    const centre = Array.from({ length: 64 }, () => shared + random.between(-1, 1));
    return Array.from({ length: size }, () => {
      const values = centre.map((value) => value + noise * random.between(-1, 1));
      const length = Math.hypot(...values);
      return vectors.push(Float32Array.from(values, (value) => value / length)) - 1;
    });
  });
  return { vectors, rows };
}

it.each([
  [3, 8],
  [301, 33],
])('finds the neighbours of %d vectors of %d dimensions as sorting does', async (count, dimension) => {
  const vectors = range(0, count).map((key) => randomVector(dimension, key));
  const { neighbours, similarities } = await neighbourGraph(vectors, 5, () => Promise.resolve());
  for (const [row, vector] of vectors.entries()) {
    const all = vectors.map((other) => dot(vector, other));
    const best = all
      .toSorted((a, b) => b - a)
      .slice(1, 6)
      .map((value): unknown => expect.closeTo(value, 3));
    expect([neighbours[row]?.map((other) => all[other]), similarities[row]]).toEqual([best, best]);
  }
});

describe('groupVectors', () => {
  it.each([
    ['loose classes', 0.7, 0],
    ['tight classes', 0.1, 0],
    ['classes that are all alike', 0.5, 3],
  ])('finds %s of very different sizes with one rule', async (_name, noise, shared) => {
    const { vectors, rows } = classes([120, 40, 20, 9, 8, 5, 3], noise, shared);
    expect(await groupVectors(vectors)).toEqual(rows);
  });

  it('leaves strangers alone', async () => {
    const { vectors, rows } = classes([12, 10, 9, 8, 7, 1, 1, 1, 1, 1, 1], 0.4);
    expect(await groupVectors(vectors)).toEqual(rows.slice(0, 5));
  });

  it.each([
    ['one huge class', [300, 4, 2], 10],
    ['mostly strangers', [9, 2], 200],
    ['only strangers', [], 100],
  ])('groups a collection of %s', async (_name, sizes, numStrangers) => {
    const { vectors, rows } = classes([...sizes, ...Array<number>(numStrangers).fill(1)], 0.6);
    expect(await groupVectors(vectors)).toEqual(rows.slice(0, sizes.length));
  });

  it('joins two long bursts of one thing', async () => {
    const { vectors } = classes([2, ...Array<number>(11).fill(9)], 0.6);
    const frames = range(0, 40).map((frame) => vectors[frame % 2] as Float32Array);
    expect((await groupVectors([...frames, ...vectors]))[0]).toEqual(range(0, 42));
  });

  /** Returns `count` unit vectors near each of the given ones. */
  function near(centres: readonly Float32Array[], count: number, noise: number): Float32Array[] {
    return range(0, centres.length * count).map((row) => {
      const centre = centres[Math.floor(row / count)] as Float32Array;
      const offset = randomVector(centre.length, row, count, centres.length);
      const values = centre.map((value, at) => value + noise * (offset[at] as number));
      const length = Math.hypot(...values);
      return values.map((value) => value / length);
    });
  }
  const things = (count: number): Float32Array[] => near([new Float32Array(256)], count, 1);
  const runsOf = (size: number, count: number): number[][] =>
    range(0, count).map((at) => range(size * at, size * at + size));

  it('gives bursts the groups of their single frames', async () => {
    expect(await groupVectors(near(near(things(8), 4, 0.8), 5, 0.2))).toEqual(runsOf(20, 8));
  });

  it('keeps the looks of a thing together, and look-alikes apart at a higher threshold', async () => {
    expect(await groupVectors(near(near(things(12), 3, 0.8), 4, 0.5))).toEqual(runsOf(12, 12));
    expect(await groupVectors(near(near(things(6), 2, 1.1), 15, 0.5), { threshold: 0.6 })).toEqual(runsOf(15, 12));
  });

  it('makes coarser or finer groups at a given threshold, and the same at the chosen one', async () => {
    const vectors = near(near(things(6), 3, 0.8), 4, 0.5);
    let threshold = NaN;
    const groups = await groupVectors(vectors, { onThreshold: (used) => (threshold = used) });
    expect(await groupVectors(vectors, { threshold })).toEqual(groups);
    expect(await groupVectors(vectors, { threshold: 0.65 })).toEqual(runsOf(4, 18));
    expect(await groupVectors(vectors.slice(0, 12), { threshold: 0 })).toEqual(runsOf(12, 1));
  });

  it('groups a handful, and nothing of fewer than three', async () => {
    const { vectors, rows } = classes([3, 2], 0.3);
    expect(await groupVectors(vectors)).toEqual(rows);
    for (const count of [0, 1, 2]) expect(await groupVectors(vectors.slice(0, count))).toEqual([]);
  });

  it('never puts two rows of one photo in a group, even those of twins', async () => {
    const { vectors } = classes([16, 8, 8], 0.3);
    const photos = vectors.map((_, row) => (row < 16 ? row >> 1 : row));
    const groups = await groupVectors(vectors, { photos });
    expect(groups.flat().filter((row) => row < 16).length).toBeGreaterThan(4);
    for (const rows of groups) expect(new Set(rows.map((row) => photos[row])).size).toBe(rows.length);
  });

  it('stops when it is aborted', async () => {
    const signal = AbortSignal.abort(new Error('stop'));
    await expect(groupVectors(classes([4, 4], 0.3).vectors, { signal })).rejects.toThrow('stop');
  });
});
