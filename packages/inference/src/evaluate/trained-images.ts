import { existsSync } from 'node:fs';
import { DataError, type ImageDataset, openDataset, subset } from '@circlet/data';
import { findTrainedImages, type TrainingRecord } from '@circlet/data/record';
import { isPluginError } from '@circlet/plugins';
import type { Recipe } from '@circlet/recipe';
import { datasetOptionsOf } from '@circlet/training/loader';

/**
 * Returns those training images that can still be found, so that their copies are not scored. It looks in the data at
 * hand, and in the model's own data if that lies elsewhere and is small enough for the record to list every image.
 */
export async function trainedImagesAtHand(
  record: TrainingRecord,
  { data }: Recipe,
  dataset: ImageDataset,
  isTrainingSource: boolean,
): Promise<ImageDataset[]> {
  if (dataset.isBenchmark === true || record.runs.length === 0) return [];
  const hasAllImages = record.runs.every((run) => run.hasAllImages);
  const datasets = [dataset];
  if (!isTrainingSource && hasAllImages && data.source !== null && existsSync(data.source)) {
    try {
      datasets.push(await openDataset(data.source, datasetOptionsOf(data)));
    } catch (error) {
      // The folder may hold something else by now.
      if (!(error instanceof DataError || isPluginError(error))) throw error;
    }
  }
  const trainedOf = async (images: ImageDataset): Promise<ImageDataset> => {
    const listed = await findTrainedImages(record, images);
    // The record of a large set lists a sample of each class, which then stands for the class's training split.
    const sampled = hasAllImages || data.unseenBy === 'image' ? [] : [...listed];
    const classes = new Set(sampled.map((item) => images.items.at(item)?.classIndex));
    return subset(
      images,
      [...images.classes.keys()],
      images.name,
      'trained',
      ({ classIndex, part = 'train' }, item) => {
        return listed.has(item) || (classes.has(classIndex) && part === 'train');
      },
    );
  };
  return await Promise.all(datasets.map(trainedOf));
}
