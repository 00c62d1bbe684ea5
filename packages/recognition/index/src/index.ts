/**
 * An index of labelled embeddings that changes and lasts. It never loads TensorFlow.
 *
 * @module @circlet/index
 */

export type * from './contract.ts';
export { isSamePart } from './embed-photos.ts';
export * from './errors.ts';
export { flatSearch, type Hit } from './flat-search.ts';
export { groupPhotos } from './group-photos.ts';
export { groupVectors } from './group-vectors.ts';
export { markEmbedding } from './inputs.ts';
export { isIndex, MAX_CHECKED_ITEMS, openIndex, type OpenIndexOptions } from './open-index.ts';
export { faceFault } from './regions.ts';
