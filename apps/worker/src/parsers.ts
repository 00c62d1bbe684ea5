// The fuzzer in tools/campaign imports these readers of untrusted input. The worker's entry point is main.ts.
export { embeddingFiles, type EmbeddingSettings, findModel, openEmbeddings } from '@circlet/inference';
export { openEmbeddingsFile, readCounts, resultLines, encodeCounts } from '@circlet/inference';
export { decodeProgress } from './loop/progress.ts';
