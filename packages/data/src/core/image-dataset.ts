import { createHash } from 'node:crypto';
import type { Dataset, Items } from '../contract.ts';
import type { Decoding, ImageLocation } from './image-location.ts';
import { ImageReads } from './read-or-skip.ts';
import type { IgnoredReason, SkippedFiles } from './skipped-files.ts';

/** This is a data set whose images the loader can locate. `openDataset`, `subset` and `splitClasses` return it. */
export interface ImageDataset extends Dataset {
  locate(itemIndex: number): ImageLocation;
  /** This counts the files that were skipped while indexing, by reason. */
  readonly ignored: Readonly<Record<IgnoredReason, number>>;
  /** This lists the skipped files in more detail, with examples. Each entry also adds a warning to `caveats`. */
  readonly skipped?: readonly SkippedFiles[];
  /** For folders, archives and tables, this describes where the labels came from. */
  readonly layout?: string;
  /** These are the absolute paths of the tables that list the images. */
  readonly tables?: readonly string[];
  /** Whether the classes are folders, so that `classLevel` applies. */
  readonly isByFolders?: boolean;
  /** Whether `classLevel` has decided if equal person numbers in two splits are one person. */
  readonly usesClassLevel?: boolean;
  /** `Item.sourceIndex` indexes these names of cameras or emoji vendors. The list may be empty. */
  readonly sources: readonly string[];
  /** Whether the data is in a published benchmark's format. Its protocol then scores copies like any other image. */
  readonly isBenchmark?: boolean | undefined;
  /**
   * Whether a query ignores the matches from its own camera. `openDataset` decides it, and views of the data set keep it.
   * @hidden
   */
  readonly usesCameras?: boolean | undefined;
  /** These are the data set's verification pairs, if it has any. */
  readonly pairs?: DatasetPairs;
  /** An evaluation protocol needs these files besides the images. */
  readonly lists: readonly DatasetList[];
  /**
   * This remembers the images that the disk has withheld. A view of a data set has the original's.
   * @hidden
   */
  readonly reads?: ImageReads | undefined;
}

/** This is the part of a data set that reading its images needs. */
export type Images = Pick<ImageDataset, 'items' | 'locate' | 'reads'>;

/** This is a metadata file of a benchmark, such as IJB's list of templates or template pairs. */
export interface DatasetList {
  /** The name is relative to the data set's folder. */
  readonly name: string;
  readonly path: string;
}

/** Verification pair p consists of `items[2 * p]` and `items[2 * p + 1]`. */
export interface DatasetPairs {
  /** The shape is [2P], for P pairs. */
  readonly items: Int32Array;
  /** The shape is [P]. 1 means the same identity, and 0 a different one. */
  readonly same: Uint8Array;
}

export type { Decoding, IgnoredReason, ImageLocation };

type Defaulted = 'caveats' | 'ignored' | 'sources' | 'lists';
type DatasetFields = Omit<ImageDataset, Defaulted | typeof Symbol.asyncDispose> &
  Partial<Pick<ImageDataset, Defaulted>>;

/** Creates a data set from an index in memory. No file stays open, so disposing of it does nothing. */
export function imageDataset(fields: DatasetFields): ImageDataset {
  return {
    ...fields,
    caveats: fields.caveats ?? [],
    ignored: fields.ignored ?? { hidden: 0, notAnImage: 0, outsideClasses: 0, duplicate: 0 },
    sources: fields.sources ?? [],
    lists: fields.lists ?? [],
    reads: fields.reads ?? new ImageReads(() => fields),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

/** Lines are hashed in chunks of about this many characters. */
const HASH_CHUNK_LENGTH = 2 ** 14;

/**
 * Hashes the classes and each item's class, camera, split, size and name, in order. Equal fingerprints mean the same
 * image at each index. No file is read, so the cost depends only on the number of images.
 */
export function fingerprintOf(classes: readonly string[], items: Items, sizeOf: (itemIndex: number) => number): string {
  const hash = createHash('sha256');
  hash.update(`circlet-data-1\n${classes.length} ${items.length}\n`);
  for (const name of classes) hash.update(`${name}\0`);
  let lines = '';
  items.forEach(({ classIndex, sourceIndex, part, id }, i) => {
    lines += `${classIndex} ${sourceIndex ?? ''} ${part === undefined ? '' : `${part} `}${sizeOf(i)} ${id}\0`;
    // Each call to `update` costs as much as hashing a hundred lines, so they are batched.
    if (lines.length < HASH_CHUNK_LENGTH) return;
    hash.update(lines);
    lines = '';
  });
  hash.update(lines);
  return hash.digest('hex').slice(0, 32); // 128 bits guard against accidents, not attacks.
}

/** Hashes its arguments to a fingerprint, for a data set that is derived from others. */
export function digestOf(text: string, indices: Int32Array = new Int32Array()): string {
  return createHash('sha256').update(text).update(indices).digest('hex').slice(0, 32);
}
