import { isInstance } from '@circlet/common/internal/realms';
import type { DeviceTensor } from '@circlet/tensorflow';
import type { TrainingPlan } from '../plan/training-plan.ts';
import type { TrainingBatch } from '../trainer.ts';

/** Copies a graph's float32 output to the host, and frees it on the device. */
export async function readAndDispose(tensor: DeviceTensor | undefined): Promise<Float32Array> {
  if (tensor === undefined) throw new Error('a program did not give an output that its body names');
  try {
    return (await tensor.read()) as Float32Array;
  } finally {
    tensor[Symbol.dispose]();
  }
}

export function disposeAll(tensors: Readonly<Record<string, DeviceTensor>>): void {
  for (const tensor of Object.values(tensors)) tensor[Symbol.dispose]();
}

export function concatenatedFloats(parts: readonly Float32Array[]): Float32Array {
  const result = new Float32Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    result.set(part, offset);
    offset += part.length;
  }
  return result;
}

export function concatenatedLabels(batches: readonly TrainingBatch[]): Int32Array {
  return Int32Array.from(batches.flatMap(({ labels }) => [...labels]));
}

export function teacherEmbeddings(batches: readonly TrainingBatch[]): Float32Array {
  return concatenatedFloats(batches.flatMap(({ teacher }) => (teacher === undefined ? [] : [teacher])));
}

/** Concatenates the micro-batches' `images`, which are uint8 pixels, or a linear probe's float features. */
export function concatenatedImages(batches: readonly TrainingBatch[]): TrainingBatch['images'] {
  const parts = batches.map(({ images }) => images);
  if (parts.length === 1) return parts[0] as TrainingBatch['images'];
  return parts.every((part) => isInstance(part, Float32Array))
    ? concatenatedFloats(parts)
    : Buffer.concat(parts as Uint8Array[]);
}

/** Each graph takes one micro-batch, or all of this rank's if SyncBatchNorm or `batch.keepActivations` needs them at once. */
export function batchesByGraph(
  plan: TrainingPlan,
  microBatches: readonly TrainingBatch[],
): (readonly TrainingBatch[])[] {
  return plan.samplesInGraph === plan.microBatchSize ? microBatches.map((batch) => [batch]) : [microBatches];
}
