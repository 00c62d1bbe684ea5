import { DataError, type ImageDataset, type Item, openDataset, subset } from '@circlet/data';
import { dataExists, throwIfStorageFault } from '@circlet/data/internal';
import { findTrainedImages } from '@circlet/data/record';
import { isPluginError } from '@circlet/plugins';
import type { Recipe } from '@circlet/recipe';
import { datasetOptionsOf } from '@circlet/training/loader';
import type { Evidence } from './held-out-status.ts';

/**
 * Returns the training images that can still be found, so that their duplicates are not scored. It looks in `dataset`,
 * and in the model's training data if that lies elsewhere. The model's `record` identifies training images by their
 * hashes, and the training data is searched only if the record lists them all.
 */
export async function trainedImagesAtHand(
  { record, overlap, isTrainingSource }: Evidence,
  { data }: Recipe,
  dataset: ImageDataset,
  onProgress?: (fraction: number) => void,
): Promise<ImageDataset[]> {
  if (dataset.isBenchmark === true || record.runs.length === 0) return [];
  const hasAllImages = record.runs.every((run) => run.hasAllImages);
  const datasets = [dataset];
  if (!isTrainingSource && hasAllImages && data.source !== null && dataExists(data.source)) {
    try {
      datasets.push(await openDataset(data.source, datasetOptionsOf(data)));
    } catch (error) {
      throwIfStorageFault(error);
      // The folder may hold something else by now.
      if (!(error instanceof DataError || isPluginError(error))) throw error;
    }
  }
  const trainedOf = async (images: ImageDataset, at: number): Promise<ImageDataset> => {
    const listed = await findTrainedImages(record, images, {
      onShare: (fraction) => onProgress?.((at + fraction) / datasets.length),
    });
    // The record of a large set lists only a sample of each class. Unless single images were held out, every image of a
    // trained class in the training split then counts as trained.
    const isSample = !hasAllImages && data.unseenBy !== 'image';
    const isTrained = ({ classIndex, part = 'train' }: Item, item: number): boolean =>
      listed.has(item) || (isSample && part === 'train' && overlap.trained.has(images.classes[classIndex] as string));
    return subset(images, [...images.classes.keys()], images.name, 'trained', isTrained);
  };
  const found: ImageDataset[] = [];
  for (const [at, images] of datasets.entries()) found.push(await trainedOf(images, at));
  return found;
}
