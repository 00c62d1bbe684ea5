import type { Group } from '@circlet/collective';

/** The size of a step with a sharded head. */
export interface HeadShape {
  /** The images of each worker. */
  readonly images: number;
  readonly dimension: number;
}

/** Runs the ops that carry a few numbers for each image, or for the whole step, and returns whether the sums are right. */
export async function exchangeStatistics(group: Group, { images }: HeadShape): Promise<boolean> {
  const { rank, size } = group;
  const lane = 'urgent';
  const labels = await group.allGather(new Int32Array(images).fill(rank), each(size, images), { name: 'labels', lane });
  const maxima = new Float32Array(2 * size * images).fill(rank);
  await group.allReduce(maxima, { name: 'head/parts', lane, operation: 'max' });
  const sums = [3 * size * images, 1, 3].map((length) => new Float32Array(length).fill(1));
  for (const [index, name] of ['head/parts', 'head/squaredNorm', 'gradient norm'].entries()) {
    await group.allReduce(sums[index] as Float32Array, { name, lane });
  }
  return labels.at(-1) === size - 1 && hasOnly(maxima, size - 1) && sums.every((values) => hasOnly(values, size));
}

/** All-gathers the embeddings and reduce-scatters their gradient, and returns whether the result is right. */
export async function exchangeEmbeddings(group: Group, { images, dimension }: HeadShape): Promise<boolean> {
  const counts = each(group.size, images * dimension);
  const own = new Float32Array(images * dimension).fill(group.rank);
  const all = await group.allGather(own, counts, { name: 'embeddings', lane: 'urgent' });
  const sums = await group.reduceScatter(all, counts, { name: 'head/embeddings', lane: 'urgent' });
  return hasOnly(sums, group.size * group.rank);
}

export function hasOnly(values: Float32Array, expected: number): boolean {
  for (let index = 0; index < values.length; index++) if (values[index] !== expected) return false;
  return true;
}

function each(size: number, count: number): number[] {
  return new Array<number>(size).fill(count);
}
