import type { Group } from '@circlet/collective';

/** The size of a step with a sharded head. */
export interface HeadShape {
  /** The images of each worker. */
  readonly images: number;
  readonly dimension: number;
}

/** All-gathers the labels, which a run does ahead of the step, and returns whether the result is right. */
export async function exchangeLabels(group: Group, { images }: HeadShape): Promise<boolean> {
  const own = new Int32Array(images).fill(group.rank);
  const labels = await group.allGather(own, each(group.size, images), { name: 'labels', lane: 'urgent' });
  return labels.at(-1) === group.size - 1;
}

/** All-reduces a few numbers for each image, and then for the whole step, and returns whether the results are right. */
export async function exchangeStatistics(group: Group, { images }: HeadShape): Promise<boolean> {
  const { rank, size } = group;
  const lane = 'urgent';
  const maxima = new Float32Array(2 * size * images).fill(rank);
  await group.allReduce(maxima, { name: 'head/parts', lane, operation: 'max' });
  const sums = new Float32Array(3 * size * images).fill(1);
  await group.allReduce(sums, { name: 'head/parts', lane });
  const norms = new Float32Array(4).fill(1);
  await group.allReduce(norms, { name: 'gradient norm', lane });
  return hasOnly(maxima, size - 1) && hasOnly(sums, size) && hasOnly(norms, size);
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
