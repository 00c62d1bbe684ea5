// These functions find exact, resized and re-encoded copies of images, without a model.
export { type CopyCounts, type DistinctImages, distinctImages } from './distinct-images.ts';
export { copyGroups, findCopies } from './find-copies.ts';
export {
  type DecodingOptions,
  FINGERPRINT_BYTES,
  fingerprintOfFile,
  gatherImages,
  type Images,
  imageFingerprints,
} from './fingerprints.ts';
export { matchFingerprints } from './match-fingerprints.ts';
