import type { Group } from '@circlet/collective';
import { imageLoader, type Item, sampleEachClass } from '@circlet/data';
import type { Recipe } from '@circlet/recipe';
import { initializeHeadFromEmbeddings, type Trainer } from '@circlet/training';
import type { TrainingData } from '@circlet/training/loader';

const DEFAULT_IMAGES_PER_CLASS = 4;

interface InitialHeadOptions {
  readonly signal: AbortSignal;
  readonly onBegin: (numImages: number) => void;
  readonly onProgress: (share: number) => void;
}

/**
 * Applies `head.init: mean-embeddings`, which sets each class weight to the mean embedding of a few of its images.
 * Every rank must call it, after the pretrained weights are loaded and only when the run does not resume.
 */
export async function initializeHead(
  trainer: Trainer,
  group: Group,
  { split: { train }, shape }: Pick<TrainingData, 'split' | 'shape'>,
  { head, seed, data: { resize, maxBroken } }: Recipe,
  { onBegin, onProgress, signal }: InitialHeadOptions,
): Promise<void> {
  if (head.init !== 'mean-embeddings') return;
  const items = sampleEachClass(train, head.initImages ?? DEFAULT_IMAGES_PER_CLASS, seed);
  const labels = items.map((item) => (train.items.at(item) as Item).classIndex);
  onBegin(items.length);
  await using loader = imageLoader(train, { shape, seed, resize, maxBroken, prefetch: 0 });
  const load = (wanted: Int32Array) => loader.load({ items: wanted, augment: null });
  const samples = { items, labels, numClasses: train.classes.length, load };
  await initializeHeadFromEmbeddings(trainer, group, samples, { signal, onShare: onProgress });
}
