import { isRecord } from '@circlet/common';
import type { Dataset } from '../contract.ts';
import { DataChangedError, DataOptionsError } from '../errors.ts';
import { classBalancedSampler } from './class-balanced.ts';
import { pkSampler } from './pk.ts';
import type { PlannedSampler, SamplerPlan } from './plan.ts';
import { shuffledSampler } from './shuffled.ts';

/** This plain data is all that is needed to resume a sampler. Batches that were prefetched but not trained do not count. */
export interface SamplerState {
  readonly format: 1;
  /** The sampler's kind, seed and batch sizes. */
  readonly plan: SamplerPlan;
  /** This hash identifies the data set. */
  readonly fingerprint: string;
  /** A hash of the images' bytes and crops, which a training run adds. */
  readonly content?: string | undefined;
  /** This counts the steps since the start of training, and so is the number of the next step. */
  readonly step: number;
}

/**
 * Creates the sampler that a plan describes: shuffled, class-balanced or P×K. The plan's seed fixes the global batches, whatever
 * the number of workers.
 *
 * @example
 * await using dataset = await openDataset('photos');
 * const sampler = createSampler(dataset, { kind: 'pk', classesPerBatch: 16, imagesPerClass: 4, shardSize: 32, seed: 1 });
 * const items = sampler.shard(0, 0, 1); // Epoch 0, step 0, micro-batch 1.
 */
export function createSampler(dataset: Dataset, plan: SamplerPlan): PlannedSampler {
  switch (plan.kind) {
    case 'shuffled':
      return shuffledSampler(dataset, plan);
    case 'class-balanced':
      return classBalancedSampler(dataset, plan);
    case 'pk':
      return pkSampler(dataset, plan);
    default: // A saved state comes from a file, and may name any kind.
      throw new DataOptionsError(['plan: expected one of the kinds shuffled, class-balanced and pk']);
  }
}

/** Returns a sampler's state after `step` steps since the start of training. */
export function samplerState(dataset: Dataset, sampler: PlannedSampler, step: number): SamplerState {
  return { format: 1, plan: sampler.plan, fingerprint: dataset.fingerprint, step };
}

/**
 * Resumes a sampler exactly where its state was saved, with any number of workers.
 *
 * @throws DataChangedError if the data has changed, and the errors of `createSampler`
 */
export function resumeSampler(dataset: Dataset, state: SamplerState): { sampler: PlannedSampler; step: number } {
  // A saved state comes from a file, so it may not be an object. It then counts as having no fields.
  const { fingerprint, plan }: Partial<SamplerState> = isRecord(state) ? state : {};
  if (dataset.fingerprint !== fingerprint) {
    throw new DataChangedError(dataset.name, String(fingerprint), dataset.fingerprint);
  }
  if (typeof plan !== 'object' || plan === null) throw new DataOptionsError(['plan: expected one in the saved state']);
  // A sampler that shuffles its batches says so in its saved plan.
  const completePlan = plan.kind === 'pk' ? { shuffleBatch: false, ...plan } : plan;
  return { sampler: createSampler(dataset, completePlan), step: state.step };
}

/** Converts a global step to its epoch and its step within that epoch. */
export function placeOfStep(
  sampler: Pick<PlannedSampler, 'stepsPerEpoch'>,
  step: number,
): { epoch: number; step: number } {
  return { epoch: Math.floor(step / sampler.stepsPerEpoch), step: step % sampler.stepsPerEpoch };
}
