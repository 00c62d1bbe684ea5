import type { Exchange, GradientMatrices, StepProfile } from './profile.ts';

/** The PowerSGD approximation rank that `predict` suggests. It is the default of `collective.powerSGD.rank`. */
export const SUGGESTED_POWER_SGD_RANK = 7;

/** Returns whether a collective op carries PowerSGD's low-rank factors, which go once a step, in fp32. */
export function isFactor({ name }: Pick<Exchange, 'name'>): boolean {
  return name.startsWith('powersgd/');
}

/** Returns whether a measured step ran without PowerSGD, and lists the gradient shapes to simulate it. */
export function canCompress({ matrices, exchanges }: StepProfile): boolean {
  return matrices !== undefined && !exchanges.some(isFactor);
}

/** Returns the gradients' shapes as PowerSGD sees them: the last axis against all others. Vectors are left out. */
export function gradientMatrices(shapes: readonly (readonly number[])[]): GradientMatrices[] {
  const byShape = new Map<string, GradientMatrices>();
  for (const shape of shapes.filter(({ length }) => length > 1)) {
    const [rows, columns] = [shape.slice(0, -1).reduce((product, size) => product * size), shape.at(-1) as number];
    const key = `${rows}x${columns}`;
    byShape.set(key, { rows, columns, count: (byShape.get(key)?.count ?? 0) + 1 });
  }
  return [...byShape.values()];
}

/**
 * Predicts the collective ops of the profile's step with PowerSGD, which approximates a gradient matrix by two factors
 * P and Q of the given `rank`. The uncompressed gradients are modelled as one bucket after the backward pass. Two
 * all-reduces follow for the factors. Unlike in PyTorch, the second also averages P, so that all ranks keep equal bits.
 * An `urgent` op blocks the computation. The time to compress is not modelled.
 */
export function compressedExchanges(profile: StepProfile, rank: number): readonly Exchange[] {
  const { exchanges, matrices = [], computeSeconds: readySeconds } = profile;
  // Training compresses a matrix if its factors are less than half its size.
  const compressed = matrices.filter(({ rows, columns }) => 2 * rank * (rows + columns) < rows * columns);
  if (compressed.length === 0) return exchanges;
  const bytesOf = (values: (each: GradientMatrices) => number): number =>
    compressed.reduce((sum, each) => sum + 4 * each.count * values(each), 0);
  const isBucket = ({ name }: Exchange): boolean => name.startsWith('bucket');
  const bucketBytes = exchanges.filter(isBucket).reduce((sum, { bytes }) => sum + bytes, 0);
  const uncompressedBytes = Math.max(0, bucketBytes - bytesOf(({ rows, columns }) => rows * columns));
  const afterBackward = { kind: 'allReduce', lane: 'bulk', readySeconds } as const;
  return [
    ...exchanges.filter((each) => !isBucket(each)),
    { ...afterBackward, name: 'bucket0', bytes: uncompressedBytes },
    { ...afterBackward, name: 'powersgd/p', lane: 'urgent', bytes: bytesOf(({ columns }) => rank * columns) },
    { ...afterBackward, name: 'powersgd/q', bytes: bytesOf(({ rows, columns }) => rank * (rows + columns)) },
  ];
}
