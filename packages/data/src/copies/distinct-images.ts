import { formatCount } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import type { Item } from '../contract.ts';
import type { ImageDataset, Images } from '../core/image-dataset.ts';
import { MAX_COMPARED_IMAGES } from '../limits.ts';
import { findCopies } from './find-copies.ts';
import { type DecodingOptions, FINGERPRINT_BYTES, gatherImages } from './fingerprints.ts';

/** The numbers of copies among the images of an evaluation. */
export interface CopyCounts {
  /** These are copies of an evaluated image of the same class. */
  readonly withinClass: number;
  readonly acrossClasses: number;
  readonly ofTrainingImages: number;
  /** The number that are not scored. It is 0 for a given list of queries, and else the sum of the three, unless `hasTrainedImages` is true. */
  readonly leftOut: number;
}

export interface DistinctImages {
  /** The images that are not to be scored, by their indices in the data set. */
  readonly leftOut: ReadonlySet<number>;
  /** Among given queries and their gallery, this maps each copy to the first image of its group. */
  readonly copyOf?: ReadonlyMap<number, number> | undefined;
  /** This is null for a published benchmark, which is scored as its protocol says. */
  readonly copies: CopyCounts | null;
  /** Whether so many images are copies of training images that too few others are left to score. */
  readonly hasTrainedImages: boolean;
  /** This says what was left out and what was not searched, without a final period. It is null if there is neither. */
  readonly note: string | null;
}

export interface DistinctOptions extends DecodingOptions {
  /** The indices of the images to evaluate. Default: all. */
  readonly items?: Int32Array | undefined;
  /** The images that the model was trained on, or their fingerprints. */
  readonly trained?: readonly (Images | Uint8Array)[] | undefined;
  /** The search covers an even sample of at most this many images from each set in `trained`. Default: as many as fit. */
  readonly maxTrained?: number | undefined;
}

const BENCHMARK_NOTE =
  "The data has a published benchmark's format, so copies of images are scored like any others. If it is your own, `circlet inspect` lists them";

/**
 * Decides which images an evaluation leaves out, so that copies inflate neither scores nor thresholds. An image and its
 * copies form a group, of which the first is scored. A group that copies a training image is left out entirely, unless
 * too few images would remain. Given queries and their gallery are scored whole.
 */
export async function distinctImages(dataset: ImageDataset, options: DistinctOptions = {}): Promise<DistinctImages> {
  if (isBenchmark(dataset)) return { leftOut: new Set(), copies: null, hasTrainedImages: false, note: BENCHMARK_NOTE };
  const items = options.items ?? Int32Array.from(dataset.items.keys());
  // A `position` counts among the evaluated images, and `items[position]` is that image's index in the data set.
  const isWholeDataset = items.length === dataset.items.length && items.every((item, position) => item === position);
  const images = isWholeDataset
    ? dataset
    : gatherImages(items.length, (position) => [dataset, items[position] as number]);
  // Each image's original is the position of the first image of its group. It is negative for a training image.
  // In [0, 0, 2, -1], image 1 copies image 0, image 2 is unique, and image 3 copies a training image.
  const { trained = [], maxTrained = Math.floor((MAX_COMPARED_IMAGES - items.length) / trained.length) } = options;
  const earlier = trained.map((source) => (isInstance(source, Uint8Array) ? source : sampleOf(source, maxTrained)));
  const originals = await findCopies(images, { ...options, earlier });
  const itemAt = (position: number): Item => images.items.at(position) as Item;
  const hasQueries = items.some((_, position) => itemAt(position).part === 'query');
  const firstOfGroup = new Map<number, number>();
  const [copyOf, ofTrainingImages] = [new Map<number, number>(), new Set<number>()];
  const counts = { withinClass: 0, acrossClasses: 0 };
  const untrainedLabels: number[] = [];
  originals.forEach((original, position) => {
    const first = firstOfGroup.get(original) ?? position;
    firstOfGroup.set(original, first);
    if (first !== position) copyOf.set(items[position] as number, items[first] as number);
    if (original < 0) ofTrainingImages.add(items[position] as number);
    else if (first === position) untrainedLabels.push(itemAt(position).classIndex);
    else if (itemAt(first).classIndex === itemAt(position).classIndex) counts.withinClass++;
    else counts.acrossClasses++;
  });
  const hasTrainedImages = ofTrainingImages.size > 0 && !hasPositiveAndNegativePairs(untrainedLabels);
  const isLeftOut = (item: number): boolean => copyOf.has(item) || (!hasTrainedImages && ofTrainingImages.has(item));
  const leftOut = new Set(hasQueries ? [] : items.filter(isLeftOut));
  const copies = { ...counts, ofTrainingImages: ofTrainingImages.size, leftOut: leftOut.size };
  const notes = [
    noteOf(copies, items.length, hasTrainedImages, hasQueries),
    coverageNote(countImages(earlier), countImages(trained)),
  ];
  const note = notes.filter((each) => each !== null).join('. ') || null;
  return { leftOut, ...(hasQueries && { copyOf }), copies, hasTrainedImages, note };
}

/** Each set keeps its last sample, because `imageFingerprints` then decodes that only once. */
const samples = new WeakMap<Images, Images>();

function sampleOf(images: Images, maxImages: number): Images {
  const [{ length }, size] = [images.items, Math.max(0, maxImages)];
  if (length <= size) return images;
  const known = samples.get(images);
  if (known?.items.length === size) return known;
  const sample = gatherImages(size, (at) => [images, Math.floor((at * length) / size)]);
  samples.set(images, sample);
  return sample;
}

function countImages(sources: readonly (Images | Uint8Array)[]): number {
  const lengths = sources.map((each) =>
    isInstance(each, Uint8Array) ? each.length / FINGERPRINT_BYTES : each.items.length,
  );
  return lengths.reduce((sum, length) => sum + length, 0);
}

function coverageNote(numSearched: number, numTrained: number): string | null {
  if (numSearched === numTrained) return null;
  return `Only ${formatCount(numSearched)} of the ${formatCount(numTrained)} training images were searched for copies, so copies of the others may raise these scores`;
}

function hasPositiveAndNegativePairs(labels: readonly number[]): boolean {
  const numClasses = new Set(labels).size;
  return numClasses > 1 && labels.length > numClasses;
}

/** The output of `circlet prepare` lacks `isBenchmark`, but keeps the `reference` decoding that benchmarks use. */
function isBenchmark(dataset: ImageDataset): boolean {
  return dataset.isBenchmark === true || (dataset.items.length > 0 && dataset.locate(0).decoding === 'reference');
}

function noteOf(copies: CopyCounts, numImages: number, hasTrainedImages: boolean, hasQueries: boolean): string | null {
  const { withinClass, acrossClasses, ofTrainingImages } = copies;
  const numCopies = withinClass + acrossClasses + ofTrainingImages;
  const ofAll = (count: number): string => `${formatCount(count)} of the ${formatCount(numImages)} evaluated images`;
  if (hasTrainedImages && !hasQueries) {
    return `${ofAll(ofTrainingImages)} are copies of training images, and too few others are left to score, so these scores are inflated. Evaluate on new images`;
  }
  if (numCopies === 0) return null;
  const kinds = [
    [withinClass, 'within a class'],
    [acrossClasses, 'across classes'],
    [ofTrainingImages, 'of training images'],
  ] as const;
  const parts = kinds.filter(([count]) => count > 0).map(([count, kind]) => `${formatCount(count)} ${kind}`);
  const fate = hasQueries
    ? 'The queries and the gallery are scored whole. Without cameras, a query ignores its own copies. The copies are'
    : 'Copies were left out of the scores and the threshold:';
  return `${fate} ${ofAll(numCopies)} (${parts.join(', ')}). \`circlet inspect\` lists copies`;
}
