import { createHash } from 'node:crypto';
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolder, probeFolder } from '@circlet/common/internal/folders';
import { tryUnderLock } from '../formats/emoji/build-once.ts';
import { DataCacheError } from '../errors.ts';

/** Any change that moves landmarks needs a new version. */
const CACHE_VERSION = 2;

/** What is kept of an image's faces: their number, and the landmarks of the main one. */
export interface Detection {
  readonly numFaces: number;
  readonly landmarks: readonly number[];
}

/** The detections of one detector, by a key of hex digits. Processes that see the same folder share them. */
export interface FaceCache {
  get(key: string): Detection | undefined;
  set(key: string, detection: Detection): void;
  /** Runs `work` and returns true, unless another process is working on the same keys. */
  claim(keys: readonly string[], work: () => Promise<void>): Promise<boolean>;
}

/**
 * Opens the cache below `cacheDir`. It is up to 4,096 text files, named by a key's first digits, to which lines are only
 * appended. A lost or damaged line costs one more detection, and so does each image if the folder cannot be written.
 */
export function faceCache(cacheDir: string, detectorSha256: string): FaceCache & { readonly isWritable: boolean } {
  const folder = join(cacheDir, `faces-${CACHE_VERSION}-${detectorSha256.slice(0, 16)}`);
  const fileOf = (key: string): string => join(folder, key.slice(0, 3));
  let isWritable =
    attempt(() => {
      makeFolder(folder);
      return probeFolder(folder) === null;
    }) ?? false;
  return {
    get isWritable() {
      return isWritable;
    },
    get(key) {
      const lines = attempt(() => readFileSync(fileOf(key), 'latin1')) ?? '';
      // A line is `KEY 0;`, or `KEY NUM_FACES` with ten coordinates and `;`. The semicolon shows that it is complete.
      const entry = new RegExp(`^${key} (?:0|([1-9]\\d*)((?: -?\\d+(?:\\.\\d+)?){10}));$`, 'm').exec(lines);
      if (entry === null) return undefined;
      return { numFaces: Number(entry[1] ?? 0), landmarks: entry[2]?.trim().split(' ').map(Number) ?? [] };
    },
    set(key, { numFaces, landmarks }) {
      try {
        appendFileSync(fileOf(key), `\n${[key, numFaces, ...landmarks].join(' ')};`);
      } catch {
        isWritable = false;
      }
    },
    async claim(keys, work) {
      try {
        // This is a general file lock, which the emoji cache uses too. Its name is a hash of the keys.
        if (isWritable)
          return await tryUnderLock(join(folder, createHash('sha256').update(keys.join()).digest('hex')), work);
      } catch (error) {
        if (!(error instanceof DataCacheError)) throw error;
        isWritable = false;
      }
      await work();
      return true;
    },
  };
}

function attempt<Result>(action: () => Result): Result | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}
