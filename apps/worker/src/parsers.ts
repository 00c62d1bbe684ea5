// The fuzzer in tools/campaign imports these readers of untrusted input. The worker's entry point is main.ts.
export { readCounts, writeCounts } from '@circlet/inference';
export { embeddingFiles, type EmbeddingSettings } from '@circlet/inference';
export { openEmbeddings } from '@circlet/inference';
export { findModel } from '@circlet/inference';
export { decodeProgress } from './loop/progress.ts';
export { openIndex } from '@circlet/inference';
export { resultLines } from '@circlet/inference';
