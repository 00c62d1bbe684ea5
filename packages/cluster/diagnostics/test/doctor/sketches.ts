import type { StepPart, StepSketch, TensorSketch } from '@circlet/protocol/internal';

/** The sketch of a short vector holds its values, apart from their signs and order. */
export function tensor(
  part: StepPart,
  name: string,
  sums: TensorSketch['sums'],
  more: Partial<TensorSketch> = {},
): TensorSketch {
  return { part, name, size: sums.length, sums, resolution: 0, isShard: false, ...more };
}

export function stepOf(tensors: readonly TensorSketch[], more: Partial<StepSketch> = {}): StepSketch {
  const uses = { xla: true, bf16Buckets: false, mixedPrecision: false };
  return { tensors, sensitivity: 0.04, roundsProducts: true, uses, microBatchSizes: [12], ...more };
}
