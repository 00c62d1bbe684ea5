import type { JsonValue } from '@circlet/checkpoint';
import { formatCount } from '@circlet/common';
import {
  concatenate,
  DataChangedError,
  type DatasetSplit,
  type ImageBatch,
  type ImageDataset,
  imageLoader,
  type ImageShape,
  NO_FACE,
  type PlannedSampler,
  resumeSampler,
  type SamplerState,
  unusedLevelWarnings,
} from '@circlet/data';
import { type DecodingOptions, gatherImages, type Images } from '@circlet/data/copies';
import type { DoubtfulPhoto, FaceDataset } from '@circlet/data/faces';
import {
  cacheBytes,
  DEFAULT_CACHE_BYTES,
  isLarge,
  openHostCache,
  readsOf,
  type RunCache,
} from '@circlet/data/internal';
import { cachesFeatures, type Recipe, totalSteps } from '@circlet/recipe';
import { type RunRecord, runRecord, unfairValidationWarnings } from '../record/run-record.ts';
import type { FeatureExtractor } from '../trainer.ts';
import { checkContent, type ContentCheck, type HashOptions } from './content-hash.ts';
import { featureCaches, type FillOptions } from './feature-caches.ts';
import { type EvaluationImages, evaluationImages, type HeldOut } from './held-out.ts';
import { openSources } from './open-sources.ts';
import { PREFETCHED_BATCHES, type RankBatches, rankBatches } from './rank-batches.ts';
import { augmentOptions, shapeOf } from './recipe-options.ts';
import { splitForTraining } from './split-for-training.ts';
import { type Teacher, teacherCache, type TeacherCache } from './teacher-cache.ts';

interface CacheOptions extends FillOptions {
  /** The index of the next global batch, counted over all epochs. */
  readonly position: number;
}

/** One rank's access to the data of a run: its training batches, and the held-out splits. */
export interface TrainingData extends RankBatches, Pick<RunRecord, 'trainingRecord'>, AsyncDisposable {
  /** The training images and the held-out test images. */
  readonly split: DatasetSplit;
  /** These are shown before the first step, for example if the run cannot be evaluated. */
  readonly warnings: readonly string[];
  /** With `data.faces`, these photos show no face or several. */
  readonly doubtfulFaces?: readonly DoubtfulPhoto[] | undefined;
  /** The hash of the full data set, which the ranks compare before the first step. */
  readonly fingerprint: string;
  /** The hash of the images' bytes and crops, by which a resumed run notices a replaced file of the same size. */
  readonly content: string | undefined;
  /** Computes `content`, and compares the ranks' copies of the images. It must precede `mustBeThatOf`. */
  hashContent(options?: HashOptions): Promise<ContentCheck>;
  readonly sampler: PlannedSampler;
  readonly shape: ImageShape;
  readonly totalSteps: number;
  /** Moves the run's end, if a resume has put the schedule this many steps ahead of the applied ones. */
  setStepOffset(stepOffset: number): void;
  /** Returns the number of epochs that this many steps have trained. */
  epochAfter(numSteps: number): number;
  /** Loads images of the held-out split by index. The result's `items` shows which corrupt ones were replaced. */
  evaluation(items: Int32Array): Promise<ImageBatch>;
  /** The reported metrics are measured on these images. It is null if nothing is held out. */
  readonly test: HeldOut | null;
  /** Only these images choose the model or stop the run early. Without them, the model is the last step's. */
  readonly validation: HeldOut | null;
  /** The training images from which whitening is computed. */
  readonly trainSample: HeldOut;
  /**
   * Makes all further batches hold the output of the frozen layers instead of pixels. It computes the features for the
   * remaining steps now, and those of other images at their first use.
   */
  cacheFeatures(extract: FeatureExtractor, options: CacheOptions): Promise<void>;
  /** Drops the cached output of the frozen layers, which is wrong once they get other weights. */
  dropCachedFeatures(): void;
  /**
   * If the disk has withheld any image so far, repeats or forgets what may lack it: the faces, the copies, the leaked
   * classes and the training record. It returns whether that was so, and calls `onNewRecord` if it has replaced the record.
   */
  retrySkipped(options?: DecodingOptions, onNewRecord?: () => Promise<void>): Promise<boolean>;
  /** Makes all further batches hold this teacher's embeddings. It may be called once. */
  useTeacher(teacher: Teacher): void;
  /** Asserts that a checkpoint's sampler state belongs to this data. @throws DataChangedError */
  mustBeThatOf(samplerState: JsonValue): void;
  /** The corrupt images found so far. */
  readonly skipped: readonly { readonly id: string; readonly reason: string }[];
}

const OR_ALLOW = '. To continue on these images all the same, resume with launch --allow-changed-images';

/** A decoder process holds this many images at a time, so this many more are prefetched for each additional one. */
const IMAGES_PER_DECODER = 64;

/**
 * Opens a run's data, splits it as the recipe says, and starts the decoder processes.
 *
 * @param numMicroBatches The number of micro-batches in a global batch.
 * @param onProgress Receives the progress of indexing, from 0 to 1.
 * @param decoders The number of decoder processes. The batches do not depend on it.
 * @param runFolder The run's folder, if this host sees it.
 * @param findFaces Finds the faces of the data set, if the recipe has `data.faces`.
 * @param cache Keeps the results of passes over the data, for the other workers of this host and for a resume.
 * @param maxCacheBytes The resized training images are kept in memory if they fit in this. A host's workers share them.
 * @throws DataError for any problem with the data
 */
export async function openTrainingData(
  recipe: Recipe,
  source: string,
  numMicroBatches: number,
  onProgress: (fraction: number) => void = () => undefined,
  decoders = 1,
  runFolder?: string,
  findFaces?: (photos: ImageDataset) => Promise<FaceDataset>,
  cache?: RunCache,
  maxCacheBytes: number = DEFAULT_CACHE_BYTES,
): Promise<TrainingData> {
  const sources = await openSources(recipe, source, numMicroBatches, onProgress, findFaces, cache);
  const { dataset, more } = sources;
  const { sampler, split, validation, warnings } = splitForTraining(dataset, recipe, numMicroBatches, more);
  const unfair = await unfairValidationWarnings(dataset, { ...split, validation }, { source, recipe, runFolder });
  // `lineage.split` is `split`, with the held-out classes marked that the initial weights or the teacher trained on.
  const lineage = await runRecord(dataset, split, { source, recipe, runFolder, more, cache });

  const { augmentation, maxBroken, resize } = recipe.data;
  const shape = shapeOf(recipe);
  const extraImages = (decoders - 1) * IMAGES_PER_DECODER;
  const numBytes = cacheBytes(split.train, shape);
  const pixelsKey = [split.train.fingerprint, shape, resize];
  // With cached features, an image is read only once.
  const sharesCache = cache !== undefined && numBytes <= maxCacheBytes && !cachesFeatures(recipe);
  const cacheDescriptor = sharesCache ? await openHostCache(cache, pixelsKey, numBytes) : null;
  const loader = imageLoader(
    split.train,
    {
      processes: decoders,
      shape,
      seed: recipe.seed,
      resize,
      augment: augmentOptions(augmentation, source),
      transforms: recipe.data.transforms,
      // This limit on queued micro-batches is never reached, because a rank queues only its own.
      prefetch: (PREFETCHED_BATCHES + 1) * recipe.batch.global + extraImages,
      maxBroken,
    },
    { cacheDescriptor },
  );
  const caches = featureCaches();
  let content: string | undefined;
  const evaluated = evaluationImages(recipe, decoders, caches, (key, numImages, build) => {
    const entry = { format: 'copies-2', key: [key, split.train.fingerprint, content, recipe.seed], build };
    return cache?.get({ ...entry, isWorthKeeping: () => isLarge(numImages) }) ?? build();
  });
  let stepOffset = 0;
  const lastStep = (): number => totalSteps(recipe, sampler.stepsPerEpoch, stepOffset);
  let teacher: TeacherCache | undefined;
  const rankLoader = rankBatches({
    train: split.train,
    sampler,
    globalBatch: recipe.batch.global,
    endPosition: () => lastStep() + stepOffset,
    loader,
    extraImages,
    currentCache: () => caches.get(split.train),
    withTeacher: async (batches) => (await teacher?.addTo(batches)) ?? batches,
  });

  const isPartlyFrozen = cachesFeatures(recipe) && recipe.model.linearProbe !== true;
  const drawnItems = (): Int32Array => rankLoader.itemsFrom(0, { first: 0, count: sampler.numShards });
  const isUnderOneEpoch = lastStep() < sampler.stepsPerEpoch;

  return {
    ...rankLoader,
    split: lineage.split,
    warnings: [
      ...unusedLevelWarnings(dataset, recipe.data.classLevel),
      ...warnings,
      ...slowScoringWarnings(recipe, { test: split.unseen, validation }),
      ...unfair,
      ...lineage.warnings,
      ...sources.faceWarnings(),
    ],
    doubtfulFaces: sources.doubtfulFaces,
    trainingRecord: lineage.trainingRecord,
    fingerprint: concatenate(dataset, more).fingerprint,
    get content() {
      return content;
    },
    async hashContent(options = {}) {
      const check = await checkContent([dataset, ...more], options);
      if (check.hash !== '') content = check.hash;
      return check;
    },
    sampler,
    shape,
    get totalSteps() {
      return lastStep();
    },
    epochAfter: (numSteps) => (numSteps + stepOffset) / sampler.stepsPerEpoch,
    setStepOffset: (offset) => void (stepOffset = offset),
    evaluation: (items) => evaluated.loaderOf(split.unseen as ImageDataset).load({ items, augment: null }),
    ...evaluatedSplits(recipe, evaluated, { ...split, validation }, drawnItems, { isUnderOneEpoch, isPartlyFrozen }),
    cacheFeatures(extract, { position, ...options }) {
      // The test scores must come from fp32, but a partly frozen backbone caches in the training precision.
      const canCacheTest = !isPartlyFrozen || recipe.precision === 'fp32';
      const filledOnUse = [validation, canCacheTest ? split.unseen : null]
        .filter((images) => images !== null)
        .map((images) => ({ images, loader: evaluated.loaderOf(images), items: new Int32Array(0) }));
      const filledAhead = { images: split.train, loader, items: rankLoader.itemsFrom(position) };
      return caches.fill([filledAhead, ...filledOnUse], extract, options);
    },
    dropCachedFeatures: () => caches.clear(),
    async retrySkipped(options, onNewRecord) {
      if (readsOf(dataset).lastSkip() === undefined) return false;
      // The loaders and the caches have taken a photo without landmarks for a corrupt one.
      if (await sources.searchFacesAgain()) caches.clear();
      evaluated.startOver();
      if (await lineage.readAgain(options)) await onNewRecord?.();
      return true;
    },
    useTeacher: (model) => void (teacher = teacherCache(split.train, model, decoders)),
    mustBeThatOf(state) {
      // The sampler is not needed, but resuming it throws if the data has changed.
      resumeSampler(split.train, state as unknown as SamplerState);
      const saved = (state as unknown as SamplerState).content;
      // Without a hash of its own, this job passes on the checkpoint's.
      content ??= saved ?? undefined;
      if (saved != null && saved !== content)
        throw new DataChangedError(dataset.name, String(saved), String(content), OR_ALLOW);
    },
    get skipped() {
      const all = [loader, ...evaluated.loaders].flatMap(({ skipped }) =>
        skipped.filter(({ reason }) => reason !== NO_FACE),
      );
      // Several loaders may have met the same image.
      return [...new Map(all.map((image) => [image.id, image])).values()];
    },
    async [Symbol.asyncDispose]() {
      await loader[Symbol.asyncDispose]();
      await evaluated[Symbol.asyncDispose]();
      await teacher?.[Symbol.asyncDispose]();
      for (const each of sources.toDispose) await each[Symbol.asyncDispose]();
    },
  };
}

/** Scoring compares each held-out image with all others, which takes minutes beyond this many. */
const MAX_QUICKLY_SCORED = 100_000;

function slowScoringWarnings(recipe: Recipe, splits: Record<'test' | 'validation', ImageDataset | null>): string[] {
  return (['test', 'validation'] as const).flatMap((name) => {
    const numImages = splits[name]?.items.length ?? 0;
    if (numImages <= MAX_QUICKLY_SCORED || recipe.validation.maxImages?.[name] !== undefined) return [];
    return `Rank 0 compares each of the ${formatCount(numImages)} ${name} images with all others, while the other ranks wait. To score a sample, pass --set=validation.maxImages.${name}=20000`;
  });
}

/**
 * Prepares the splits that are embedded without augmentation. Duplicates of images that the model saw are not scored.
 * @param drawnItems Returns the indices of the images that any rank draws in the whole run.
 */
function evaluatedSplits(
  recipe: Recipe,
  evaluated: EvaluationImages,
  { train, validation, unseen }: DatasetSplit & { readonly validation: ImageDataset | null },
  drawnItems: () => Int32Array,
  { isUnderOneEpoch, isPartlyFrozen }: { readonly isUnderOneEpoch: boolean; readonly isPartlyFrozen: boolean },
): Pick<TrainingData, 'test' | 'validation' | 'trainSample'> {
  // Whitening prefers the images that training draws, because the frozen layers' output for them is cached anyway.
  const preferredItems = isPartlyFrozen ? drawnItems : undefined;
  const trainSample = evaluated.split('train', train, /* seenImages */ () => [], preferredItems);

  // A short run sees only the whitening's sample and the images that it draws, so the search for duplicates is shorter.
  const seesFewImages = isUnderOneEpoch && recipe.validation.maxImages?.train !== undefined;
  const gatherSeen = (): Images => {
    const items = [...new Set([...trainSample.items, ...drawnItems()])];
    return gatherImages(items.length, (at) => [train, items[at] as number]);
  };
  let seen: Images | undefined;
  const seenInTraining = (): Images => (seen ??= seesFewImages ? gatherSeen() : train);
  const seenByFinalWhitening = validation !== null && recipe.model.whitening === true ? [validation] : [];
  return {
    test: unseen && evaluated.split('test', unseen, () => [seenInTraining(), ...seenByFinalWhitening]),
    validation: validation && evaluated.split('validation', validation, () => [seenInTraining()]),
    trainSample,
  };
}
