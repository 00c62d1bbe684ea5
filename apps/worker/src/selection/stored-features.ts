import { maybeContentDigest, storedValue } from '@circlet/data/internal';
import type { Embedded } from '@circlet/inference';
import { weightsHash } from '@circlet/inference/internal';
import type { Recipe } from '@circlet/recipe';
import { needsPlugin } from '@circlet/recipe/internal';
import { readWeightsOf } from '@circlet/training';
import type { HeldOut } from '@circlet/training/loader';
import { codeHash } from '../code-hash.ts';
import { type EvaluationContext, untilStopped } from '../loop/evaluation.ts';

/** Fewer images are embedded in seconds. */
const MIN_STORED_IMAGES = 1_000;

export interface StoredFeatures {
  readonly features: Embedded | undefined;
  /** Stores the features, unless an image is missing from them. */
  keep(features: Embedded): Promise<void>;
}

/**
 * Looks in this host's cache for the features that the trainer's weights give these images, as `recipe` prepares them. Other
 * runs and jobs that start from the same weights thus embed the images only once. It returns null for images that are never cached.
 */
export async function storedFeatures(
  context: EvaluationContext,
  { model, data }: Recipe,
  { dataset, items }: HeldOut,
): Promise<StoredFeatures | null> {
  // No hash covers all that a plugin's backbone may depend on, such as packages, files that it reads, and the seed.
  if (items.length < MIN_STORED_IMAGES || needsPlugin('backbone', model.backbone)) return null;
  // The pass that embeds the images meets a stop or a fault of the disk too, and decides what follows from it.
  const options = { items, signal: context.signal, onProgress: () => untilStopped(context)(0) };
  const content = await maybeContentDigest(dataset, options).catch(() => undefined);
  if (content === undefined) return null;
  const weights = weightsHash(await readWeightsOf(context.trainer, 'backbone'));
  const network = [weights, { ...model, initialWeights: null }, codeHash()];
  const preparation = { ...data, source: null, augmentation: null, sampler: null };
  const entry = storedValue<Embedded>('features-1', [network, preparation, content, items.join()]);
  return {
    features: await entry.read(),
    keep: async (features) => (features.items_N.length === items.length ? await entry.write(features) : undefined),
  };
}
