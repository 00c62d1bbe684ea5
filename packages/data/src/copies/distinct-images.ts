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
  /** The number that are not scored. It is the sum of the three, unless `hasTrainedImages` is true. */
  readonly leftOut: number;
}

export interface DistinctImages {
  /** The images that are not to be scored, by their indices in the data set. */
  readonly leftOut: ReadonlySet<number>;
  /** This is null for a published benchmark, which is scored as its protocol says. */
  readonly copies: CopyCounts | null;
  /** Whether copies of training images are scored, because too few other images are left. */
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
 * copies form a group, of which one image is scored: the first query, or else the first image. A group that copies a
 * training image is left out entirely, unless too few images would remain.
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
  const isTrainingImage = (original: number): boolean => original < 0;
  const keptByOriginal = keptImageOfGroups(originals, (position) => itemAt(position).part === 'query');
  const untrainedLabels = [...keptByOriginal]
    .filter(([original]) => !isTrainingImage(original))
    .map(([, kept]) => itemAt(kept).classIndex);
  const canLeaveOutTrained = hasPositiveAndNegativePairs(untrainedLabels);
  const leftOut = new Set<number>();
  const counts = { withinClass: 0, acrossClasses: 0, ofTrainingImages: 0 };
  originals.forEach((original, position) => {
    const kept = keptByOriginal.get(original) as number;
    const isExtraCopy = kept !== position;
    if (isTrainingImage(original)) {
      counts.ofTrainingImages++;
      if (isExtraCopy || canLeaveOutTrained) leftOut.add(items[position] as number);
    } else if (isExtraCopy) {
      if (itemAt(kept).classIndex === itemAt(position).classIndex) counts.withinClass++;
      else counts.acrossClasses++;
      leftOut.add(items[position] as number);
    }
  });
  const copies = { ...counts, leftOut: leftOut.size };
  const hasTrainedImages = counts.ofTrainingImages > 0 && !canLeaveOutTrained;
  const notes = [
    noteOf(copies, items.length, hasTrainedImages),
    coverageNote(countImages(earlier), countImages(trained)),
  ];
  return { leftOut, copies, hasTrainedImages, note: notes.filter((note) => note !== null).join('. ') || null };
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

/** Maps each group's original to the index of the image that is kept: its first query, or else its first image. */
function keptImageOfGroups(originals: Int32Array, isQuery: (index: number) => boolean): Map<number, number> {
  const keptByOriginal = new Map<number, number>();
  originals.forEach((original, index) => {
    const kept = keptByOriginal.get(original);
    if (kept === undefined || (isQuery(index) && !isQuery(kept))) keptByOriginal.set(original, index);
  });
  return keptByOriginal;
}

function hasPositiveAndNegativePairs(labels: readonly number[]): boolean {
  const numClasses = new Set(labels).size;
  return numClasses > 1 && labels.length > numClasses;
}

/** The output of `circlet prepare` lacks `isBenchmark`, but keeps the `reference` decoding that benchmarks use. */
function isBenchmark(dataset: ImageDataset): boolean {
  return dataset.isBenchmark === true || (dataset.items.length > 0 && dataset.locate(0).decoding === 'reference');
}

function noteOf(copies: CopyCounts, numImages: number, hasTrainedImages: boolean): string | null {
  const { withinClass, acrossClasses, ofTrainingImages, leftOut } = copies;
  const ofAll = (count: number): string => `${formatCount(count)} of the ${formatCount(numImages)} evaluated images`;
  if (hasTrainedImages) {
    return `${ofAll(ofTrainingImages)} are copies of training images, and too few others are left to score, so these scores are inflated. Evaluate on new images`;
  }
  if (leftOut === 0) return null;
  const kinds = [
    [withinClass, 'within a class'],
    [acrossClasses, 'across classes'],
    [ofTrainingImages, 'of training images'],
  ] as const;
  const parts = kinds.filter(([count]) => count > 0).map(([count, kind]) => `${formatCount(count)} ${kind}`);
  return `Copies were left out of the scores and the threshold: ${ofAll(leftOut)} (${parts.join(', ')}). \`circlet inspect\` lists copies`;
}
