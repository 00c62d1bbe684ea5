import { DOUBTFUL_FACES_FILE } from '@circlet/checkpoint';
import { type ImageDataset, openDataset, type OpenDatasetOptions, subset } from '@circlet/data';
import type { DoubtfulPhoto, FaceDataset } from '@circlet/data/faces';
import { openForRun, PATIENCE, readsOf, type RunCache } from '@circlet/data/internal';
import type { Recipe } from '@circlet/recipe';
import { TrainingDataError } from '../errors.ts';
import { suggestUnlabeled } from './check-training-data.ts';
import { datasetOptionsOf } from './recipe-options.ts';
import { splitForTraining } from './split-for-training.ts';

interface Sources {
  /** The main data set, which is not yet split. */
  readonly dataset: ImageDataset;
  /** The training images of the data sets in `data.more`, which add classes and are never evaluated. */
  readonly more: readonly ImageDataset[];
  /** The photos that show no face or several. */
  readonly doubtfulFaces: readonly DoubtfulPhoto[] | undefined;
  faceWarnings(): readonly string[];
  /** Searches the main data set's photos that the disk has withheld, and returns whether it could read any. */
  searchFacesAgain(): Promise<boolean>;
  readonly toDispose: readonly ImageDataset[];
}

/** Opens a run's data sets. With `findFaces`, each is replaced by one that knows where its photos' faces are. */
export async function openSources(
  recipe: Recipe,
  source: string,
  numMicroBatches: number,
  onProgress: (fraction: number) => void,
  findFaces?: (photos: ImageDataset) => Promise<FaceDataset>,
  cache?: RunCache,
): Promise<Sources> {
  const couldDropLabels = recipe.teacher != null && recipe.data.unlabeled !== true;
  const options: OpenDatasetOptions = {
    ...datasetOptionsOf(recipe.data),
    onProgress: (numDone, numAll) => onProgress(numDone / numAll),
  };
  const open = (path: string): Promise<ImageDataset> =>
    (cache === undefined ? openDataset(path, options) : openForRun(path, options, cache)).catch((error: unknown) =>
      suggestUnlabeled(error, couldDropLabels),
    );
  const mainPhotos = await open(source);
  const morePhotos: ImageDataset[] = [];
  for (const other of recipe.data.more ?? []) morePhotos.push(await open(other.source));
  const reads = readsOf(mainPhotos);
  reads.setPolicy({
    // A photo that the search for faces skips is lost to this job's training.
    patience: recipe.deterministic ? PATIENCE.final : PATIENCE.mendable,
    limit: recipe.data.maxBroken,
    limitFlag: '--set=data.maxBroken=N',
    // A run refuses to resume on a smaller data set, whatever its limit.
    afterDeletion:
      "launch a new run from this one's weights, with --recipe=RUN/recipe.yaml --pretrained=RUN/checkpoints/latest and a new --run-dir",
  });
  for (const photos of morePhotos) readsOf(photos).shareWith(reads);
  cache?.watch(reads);

  // This trial split throws for unusable data before face detection, which may take hours.
  if (findFaces !== undefined) splitForTraining(mainPhotos, recipe, numMicroBatches, morePhotos.map(trainingPart));

  const mainFaces = await findFaces?.(mainPhotos);
  const dataset = mainFaces?.dataset ?? mainPhotos;
  const more: ImageDataset[] = [];
  const moreFaces: FaceDataset[] = [];
  for (const photos of morePhotos.map(trainingPart)) {
    const faces = await findFaces?.(photos);
    more.push(faces?.dataset ?? photos);
    if (faces !== undefined) moreFaces.push(faces);
  }
  if (!recipe.deterministic) reads.setPolicy({ patience: PATIENCE.repeated });
  return {
    dataset,
    more,
    doubtfulFaces: mainFaces && [mainFaces, ...moreFaces].flatMap(({ doubtful }) => doubtful),
    faceWarnings: () => [...faceWarnings(dataset, recipe, mainFaces), ...moreFaces.flatMap(({ warnings }) => warnings)],
    searchFacesAgain: async () => (await mainFaces?.searchAgain?.()) === true,
    toDispose: [dataset, ...morePhotos],
  };
}

/** Returns the number of steps in an epoch, without reading an image. @throws DataError */
export async function stepsPerEpochOf(
  recipe: Recipe,
  numMicroBatches: number,
  onProgress: () => void,
): Promise<number> {
  const { dataset, more, toDispose } = await openSources(recipe, recipe.data.source ?? '', numMicroBatches, onProgress);
  try {
    return splitForTraining(dataset, recipe, numMicroBatches, more).sampler.stepsPerEpoch;
  } finally {
    for (const each of toDispose) await each[Symbol.asyncDispose]();
  }
}

/** Returns all images of a data set, or only its training split if it has predefined ones. */
function trainingPart(dataset: ImageDataset): ImageDataset {
  if (dataset.items.at(0)?.part === undefined) return dataset;
  const trained = new Set<number>();
  dataset.items.forEach(({ part, classIndex }) => {
    if (part === 'train') trained.add(classIndex);
  });
  const classIndices = [...trained].sort((a, b) => a - b);
  if (classIndices.length === 0) {
    const text = `${dataset.name} has no training split. Add images to that split, or leave this data set out`;
    throw new TrainingDataError([{ code: 'CIRCLET_DATA_TOO_FEW_IMAGES', text }], []);
  }
  const note = `split: only the training split of ${dataset.name} is used`;
  return subset(dataset, classIndices, `${dataset.name} (train)`, note, ({ part }) => part === 'train');
}

function faceWarnings(dataset: ImageDataset, { data }: Recipe, found: FaceDataset | undefined): readonly string[] {
  if (found !== undefined)
    return [...found.warnings, ...(found.doubtful.length > 0 ? [`${DOUBTFUL_FACES_FILE} lists these photos`] : [])];
  return data.faces === undefined && dataset.locate(0).face === 'aligned'
    ? ['the data holds aligned faces, but without --faces the model will not align the photos that it is given']
    : [];
}
