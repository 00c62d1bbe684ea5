/**
 * Opens image datasets, samples batches, and decodes and augments images in separate processes.
 *
 * @module @circlet/data
 */

export { type PrepareOptions, type PrepareProgress, readerVersionOfPrepared } from './formats/prepared/preparation.ts';
export { alignFace, FACE_TEMPLATE, faceTemplate, fiveOf68, templateOfAnySize } from './transforms/align/align-face.ts';
export { similarityTransform } from './transforms/align/similarity.ts';
export type { SimilarityTransform } from './transforms/warp.ts';
export { type Pixels, resample, type ResampleFilter, type ResizeKernel } from '@circlet/pixels';
export type * from './contract.ts';
export type { IndexOptions } from './core/build-index.ts';
export { openFolder } from './formats/folder.ts';
export type { DatasetPairs, IgnoredReason, ImageDataset, ImageLocation } from './core/image-dataset.ts';
export { DATASET_KINDS, type DatasetKind } from './formats/kinds.ts';
export { type LabelFlags, labelOptionsOf, openDataset, type OpenDatasetOptions } from './formats/open-dataset.ts';
export type { Layout } from './core/layout.ts';
export type { SkippedFiles, SkipReason } from './core/skipped-files.ts';
export { partOfName } from './core/split-names.ts';
export {
  type ContactSheet,
  contactSheet,
  type DuplicateImage,
  findDuplicatesAcrossSplits,
  type ImageSize,
  type SplitOf,
  type SplitSummary,
  summarizeSplits,
  typicalImageSize,
} from './inspect.ts';
export { locatePathPairs, parsePathPairs, type PathPair } from './formats/table/path-pairs.ts';
export {
  countTrainedClasses,
  type DatasetSplit,
  evaluatedParts,
  type EvaluationSplit,
  holdOut,
  type HoldOutRule,
  splitByParts,
  splitClasses,
  splitDataset,
  type SplitRule,
} from './core/split.ts';
export { type ClassSides, type HeldOutSide, nameRank } from './core/class-sides.ts';
export { unusedLevelWarnings } from './core/class-level.ts';
export { classSizes, countPaired } from './core/class-index.ts';
export { concatenate } from './core/concatenate.ts';
export { withQuarterTurns } from './core/quarter-turns.ts';
export { READER_VERSION, type ReaderVersion } from './core/reader-version.ts';
export { subset } from './core/subset.ts';
export { isUnknownLabel } from './core/unknown-labels.ts';
export { openZip } from './core/zip.ts';
export { type EmojiOptions, openEmoji } from './formats/emoji/open-emoji.ts';
export { defaultCacheDir } from './core/cache-dir.ts';
export * from './errors.ts';
export {
  type IjbImages,
  readIdentification,
  readIjbImages,
  readTemplatePairs,
  type TemplatePairs,
  type TemplateSubjects,
} from './formats/faces/ijb-lists.ts';
export { type MegafaceImage, readMegafaceList } from './formats/faces/megaface.ts';
export { mirror } from './image/simd-loops.ts';
export type { AugmentOptions } from './transforms/augment.ts';
export { CROPPED_FACE, croppedFiles, imageFile } from './image/image-file.ts';
export type { ResizeOptions } from './image/resize.ts';
export { type SampledRange, sampleValueRange } from './image/sample-value-range.ts';
export { type PictureSheet, pictureSheet, type PictureSheetOptions } from './image/picture-sheet.ts';
export { previewFile } from './image/preview-file.ts';
export { type ImageLoader, imageLoader, type LoaderDependencies, type LoaderOptions } from './loader/image-loader.ts';
export type { Manifest as PreparedManifest } from './formats/prepared/manifest.ts';
export { fingerprintOfPrepared } from './formats/prepared/open-prepared.ts';
export { prepareDataset } from './formats/prepared/prepare.ts';
export { sampleClasses } from './samplers/sample-classes.ts';
export { sampleEachClass } from './samplers/sample-each-class.ts';
export { keyedRandom, randomUse, type RandomStream } from './random.ts';
export { pkSampler } from './samplers/pk.ts';
export type { PkPlan, PlannedSampler, SamplerPlan, ShuffledPlan } from './samplers/plan.ts';
export { shuffledSampler } from './samplers/shuffled.ts';
export { createSampler, placeOfStep, resumeSampler, samplerState, type SamplerState } from './samplers/state.ts';
export type { SyntheticKind, SyntheticSize } from './formats/synthetic/layouts.ts';
export { writeSynthetic } from './formats/synthetic/write-synthetic.ts';
export { type BytesDecoder, bytesDecoder } from './decoder/bytes-decoder.ts';
export { MAX_IMAGE_BYTES } from './limits.ts';
export {
  combineDigests,
  contentDigest,
  type DigestOptions,
  imageDigest,
  imageDigests,
  type ImageRegion,
} from './image/digest.ts';
