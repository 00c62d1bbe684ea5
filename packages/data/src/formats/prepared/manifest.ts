import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isCount, isRecord } from '@circlet/common';
import type { Decoding, IgnoredReason } from '../../core/image-dataset.ts';
import { FormatError, FormatUnsupportedError } from '../../errors.ts';
import { MAX_MANIFEST_BYTES } from '../../limits.ts';
import { IJB_LIST } from '../faces/ijb-lists.ts';

export const MANIFEST = 'prepared.json';
export const INDEX = 'index.bin';
export const CLASSES = 'classes.jsonl';
export const PAIRS = 'pairs.bin';

/** Increase this when older readers would misread the format. */
export const PREPARED_VERSION = 1;

export interface PreparedShard {
  readonly file: string;
  readonly bytes: number;
  readonly images: number;
}

/** This is an unchanged copy of a metadata file that an evaluation protocol needs. */
export interface PreparedList {
  readonly file: string;
  readonly sha256: string;
}

/**
 * This is `prepared.json`, which describes a prepared set: the shard files and index that `circlet prepare` packs a
 * data set into. It is written last, so a set that has it is complete.
 */
export interface Manifest {
  readonly version: number;
  readonly name: string;
  /**
   * This describes the original data set. `fingerprint` hashes its names and labels, and `content` its images
   * and crops, unless the set is older or a read failed. `stored` says how they were copied, such as `as encoded` or `112×112×3 fill linear`.
   */
  readonly from: { readonly fingerprint: string; readonly content?: string; readonly stored: string };
  /** These rules turn image files into pixels, for example by EXIF orientation. Absent means `version-1`. */
  readonly decoding?: Decoding;
  /** Whether the images are aligned faces. */
  readonly faces?: boolean;
  readonly images: number;
  readonly classes: number;
  /** These are the names of the cameras. */
  readonly sources: readonly string[];
  /** This is the number of verification pairs, which may be 0. */
  readonly pairs: number;
  /** This many corrupt images were left out. */
  readonly broken: number;
  /** This many images are byte-identical to an earlier one. They are kept. */
  readonly duplicates: number;
  readonly duplicatesAcrossClasses: number;
  /** This counts the files that were skipped in the original data set. It is missing in older sets. */
  readonly ignored?: Readonly<Record<IgnoredReason, number>>;
  /** These are the copied metadata files of the IJB face benchmarks. Older sets lack this field. */
  readonly lists?: readonly PreparedList[];
  readonly shards: readonly PreparedShard[];
  /** These are the checksums of index.bin, classes.jsonl and, if it exists, pairs.bin. */
  readonly sha256: { readonly index: string; readonly classes: string; readonly pairs: string | null };
}

/** @throws FormatError, FormatUnsupportedError */
export function readManifest(folder: string): Manifest {
  const path = join(folder, MANIFEST);
  let parsed: unknown;
  try {
    const { size } = statSync(path);
    if (size > MAX_MANIFEST_BYTES) throw new Error(`${size} bytes, expected at most ${MAX_MANIFEST_BYTES}`);
    parsed = JSON.parse(readFileSync(path, 'utf8'));
  } catch (cause) {
    throw new FormatError(path, 'the description of a prepared set', (cause as Error).message, { cause });
  }
  const version = isRecord(parsed) ? parsed['version'] : undefined;
  if (typeof version === 'number' && version > PREPARED_VERSION) {
    throw new FormatUnsupportedError(path, `a prepared set of version ${version}`, 'use the release that wrote it');
  }
  const problem = validateManifest(parsed);
  if (problem !== null) throw new FormatError(path, 'the description of a prepared set', problem);
  return parsed as Manifest;
}

function validateManifest(parsed: unknown): string | null {
  if (!isRecord(parsed)) return 'expected an object';
  for (const key of ['version', 'images', 'classes', 'pairs', 'broken', 'duplicates', 'duplicatesAcrossClasses']) {
    if (!isCount(parsed[key])) return `${key}: expected a non-negative integer`;
  }
  if (typeof parsed['name'] !== 'string') return 'name: expected a string';
  if (![undefined, 'viewer', 'reference', 'version-1'].includes(parsed['decoding'] as string)) {
    return 'decoding: expected viewer, reference or version-1';
  }
  const { sources, shards, sha256, from, lists = [], ignored = {} } = parsed;
  if (!isListOf(sources, (source) => typeof source === 'string')) return 'sources: expected a list of strings';
  if (!isListOf(shards, isShard)) return 'shards: expected a list of file, bytes and images';
  if (!isListOf(lists, isPreparedList)) return 'lists: expected a list of file and sha256';
  if (!isRecord(ignored) || !Object.values(ignored).every(isCount)) return 'ignored: expected non-negative integers';
  if (!isRecord(from) || typeof from['fingerprint'] !== 'string' || typeof from['stored'] !== 'string') {
    return 'from: expected fingerprint and stored';
  }
  const digests = isRecord(sha256) ? [sha256['index'], sha256['classes'], sha256['pairs'] ?? ''] : [];
  if (digests.length !== 3 || !digests.every((digest) => typeof digest === 'string')) {
    return 'sha256: expected digests of index, classes and pairs';
  }
  return null;
}

function isListOf(value: unknown, isValidEntry: (entry: unknown) => boolean): value is unknown[] {
  return Array.isArray(value) && value.every(isValidEntry);
}

function isShard(value: unknown): boolean {
  if (!isRecord(value) || typeof value['file'] !== 'string') return false;
  return /^[\w-]+\.crec$/.test(value['file']) && isCount(value['bytes']) && isCount(value['images']);
}

function isPreparedList(value: unknown): boolean {
  if (!isRecord(value) || typeof value['file'] !== 'string') return false;
  return IJB_LIST.test(value['file']) && typeof value['sha256'] === 'string';
}
