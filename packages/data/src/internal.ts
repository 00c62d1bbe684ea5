// Helpers for Circlet's other packages. Nothing here is promised to users.
export { differInDetail, matchCopies } from './copies/compare-squares.ts';
export { squareOfFile } from './copies/fingerprints.ts';
export { maybeCroppedFiles } from './image/image-file.ts';
export { pixelDigest } from './image/pixel-digest.ts';
export { escapedLabel, ESCAPES_COLUMN } from './formats/table/label-cells.ts';
export { throwIfStorageFault } from './core/disk-faults.ts';
export { type ImageReads, PATIENCE, readsOf, readsOfFiles, skipOf } from './core/read-or-skip.ts';
export { cacheBytes, DEFAULT_CACHE_BYTES, openHostCache } from './image/image-cache.ts';
export { ignoresOwnCamera, queryCoverage } from './core/match-protocol.ts';
export { probeImage } from './image/read-stored.ts';
export { maybeContentDigest } from './image/digest.ts';
export { currentDiskFault, dataExists, retryRead, retryReadSync, watchDisk } from './core/retry-read.ts';
export { RunCache } from './core/run-cache.ts';
export { openForRun } from './formats/open-for-run.ts';
export { MAX_COMPARED_IMAGES } from './limits.ts';
export { isLarge, storedValue } from './core/index-cache.ts';
