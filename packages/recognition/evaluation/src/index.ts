/**
 * Retrieval, verification and re-identification metrics of embeddings, in plain JavaScript.
 *
 * Matrices are row-major `Float32Array`s, and rates are fractions from 0 to 1. This package's examples use these inputs.
 *
 * @module @circlet/evaluation
 * @example
 * const embeddings = Float32Array.of(1, 0, 0.8, 0.6, 0, 1, -0.6, 0.8); // Four embeddings of two dimensions.
 * const dimension = 2;
 * const labels = [0, 0, 1, 1];
 * const curve = rocOfScores([0.9, 0.8, 0.3, 0.1], [true, true, false, false]);
 */

export { curvePoints, type CurvePoint, equalErrorRate, type EqualErrorRate } from './curve-points.ts';
export {
  countDistractors,
  type CountDistractorsOptions,
  type DistractorBlock,
  type DistractorCounts,
  type DistractorRange,
  mergeDistractorCounts,
} from './distractor-counts.ts';
export { type DistractorOptions, type DistractorScores, evaluateDistractors, mustCountAll } from './distractors.ts';
export { evaluateDrawnGallery } from './drawn-gallery.ts';
export { type LabelledEmbeddings, type UnitEmbeddings, unitEmbeddings } from './embeddings.ts';
export {
  EmbeddingNotFiniteError,
  EvaluationError,
  EvaluationInputError,
  PairListError,
  SimilarityBlockError,
} from './errors.ts';
export {
  evaluateFoldVerification,
  type FoldVerificationOptions,
  type FoldVerificationScores,
  pairDistances,
} from './fold-verification.ts';
export {
  evaluateIdentification,
  type IdentificationOptions,
  type IdentificationScores,
  type TpirAtFpir,
} from './identification.ts';
export { type ReRanking } from './k-reciprocal.ts';
export { MAX_PAIR_LIST_BYTES } from './limits.ts';
export { evaluateListedPairs, type ListedPairsOptions, type ListedPairsScores } from './listed-pairs.ts';
export { type LocatedPairs, locatePairs } from './pair-images.ts';
export { type LocatedVideoPairs, locateVideoPairs } from './pair-videos.ts';
export { type ListedImage, type ListedPair, type PairList, parsePairList } from './pair-list.ts';
export { neighbourMap } from './projection/neighbour-map.ts';
export { principalComponents, type Projection } from './projection/principal-components.ts';
export { rawPixelEmbeddings } from './raw-pixels.ts';
export {
  type CameraEmbeddings,
  evaluateReIdentification,
  type ReIdentificationOptions,
  type ReIdentificationScores,
} from './re-identification.ts';
export { evaluateRetrieval, type RetrievalOptions, type RetrievalScores, scoreDifference } from './retrieval.ts';
export {
  type FoundNeighbours,
  type RetrievalExtremes,
  retrievalExtremes,
  type RetrievalExtremesOptions,
} from './retrieval-extremes.ts';
export { rocAuc, type RocCurve, rocOfScores } from './roc.ts';
export { type ScoreBins, scoreBins } from './score-bins.ts';
export { type GalleryNeighbours, searchGallery, type SearchOptions } from './search-gallery.ts';
export { type BlockOptions, plainSimilarityBlock, type SimilarityBlock } from './similarity.ts';
export { type FarRule, type TarAtFar, tarAtFar } from './tar-at-far.ts';
export { type ClassSums } from './uncertainty.ts';
export { evaluateVerification, type VerificationOptions, type VerificationScores } from './verification.ts';
export { templateEmbeddings, type TemplateEmbeddings, type TemplateOptions } from './templates.ts';
export {
  evaluateTemplatePairs,
  type TemplateVerificationOptions,
  type TemplateVerificationScores,
} from './template-verification.ts';
export { calibrateThreshold, calibrateThresholdOnPairs } from './threshold/calibrate-threshold.ts';
export { type DoubtfulLabel, findWrongLabels } from './wrong-labels.ts';
