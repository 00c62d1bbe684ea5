import { DETECTOR_FILE, type RunFolder } from '@circlet/checkpoint';
import { DetectorError, type ImageDataset } from '@circlet/data';
import { detectorFileOf, type FaceDataset, withFaces } from '@circlet/data/faces';
import { faceDetector } from '@circlet/inference';
import type { Recipe } from '@circlet/recipe';
import type { Engine } from '@circlet/tensorflow';

interface FaceSearch {
  readonly runFolder: RunFolder;
  readonly engine: Engine;
  /** Only these images are searched. The default is all. */
  readonly items?: Int32Array | undefined;
  readonly onProgress: (fraction: number) => void;
}

/** Finds the faces of a run's data, with the detector that the coordinator has put in the run's folder. @throws DataError */
export async function findTrainingFaces(
  dataset: ImageDataset,
  { data }: Recipe,
  { runFolder, engine, items, onProgress }: FaceSearch,
): Promise<FaceDataset> {
  const file = detectorFileOf(await runFolder.readDetector());
  if (file.sha256 !== data.detectorSha256) {
    throw new DetectorError(`${DETECTOR_FILE} in ${runFolder.path} has changed since the run began. Restore it.`);
  }
  return await withFaces(dataset, {
    detector: faceDetector(file, engine),
    valueRange: data.resize.valueRange,
    items,
    onShare: onProgress,
  });
}
