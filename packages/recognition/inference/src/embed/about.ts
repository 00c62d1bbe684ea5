// `circlet embed` writes a metadata file beside its embeddings. A later run compares the stored settings with the
// wanted ones, and then refuses to overwrite the file, recomputes all rows, updates some, or does nothing.
import { readFileSync, statSync } from 'node:fs';
import { isCount } from '@circlet/common';
import type { LabelFlags, ReaderVersion } from '@circlet/data';
import { EmbeddingsDamagedError } from '../errors.ts';
import { MAX_ABOUT_BYTES } from '../limits.ts';
import { type LayoutName, LAYOUTS } from './layout.ts';

/** The settings that determine the contents of an embeddings file. */
export interface EmbeddingSettings {
  /** The file format of the embeddings, such as .npy or JSON lines. */
  readonly layout: LayoutName;
  readonly dimension: number;
  /** Whether the rows are L2-normalized. */
  readonly unitLength: boolean;
  /** Whether the embedding of an image's mirror image was added. */
  readonly mirrored: boolean;
  readonly precision: 'fp32' | 'bf16' | 'fp16';
  readonly model: { readonly sha256: string; readonly path: string };
  readonly data: {
    readonly name: string;
    readonly path: string;
    /** `kind` is the data set's format, and `fingerprint` is a hash of its file names, sizes and classes. */
    readonly kind: string;
    readonly fingerprint: string;
    /** The `contentDigest` of the images. `circlet embed` always sets it, but older files have no digests. */
    readonly content?: string;
    /** The rules by which files became pixels, which depend on the kind of data set. */
    readonly decoding?: string | undefined;
    /** The version of the rules by which the images were listed and decoded. The default is 1. */
    readonly readerVersion?: ReaderVersion;
    /** The flags that the images were labeled with, to open them in the same way again. */
    readonly labels?: LabelFlags;
    /** The number of images in the data set, including corrupt ones. */
    readonly images: number;
  };
}

/** The metadata of an embeddings file, stored as `FILE.json` and written last. `broken` counts corrupt images. */
export interface EmbeddingsAbout extends EmbeddingSettings {
  readonly format: typeof ABOUT_FORMAT;
  readonly rows: number;
  readonly broken: number;
  /** The size of the embeddings file. */
  readonly bytes: number;
  /** The SHA-256 of the embeddings file and of its list of images, by which an update tells that nobody edited them. */
  readonly checksums?: readonly string[];
  /** The SHA-256 of the list of unreadable images. */
  readonly brokenChecksum?: string;
}

export const ABOUT_FORMAT = 'circlet-embeddings-1';

/** The paths of an embeddings file and its companions. `about` is the metadata file. */
export interface EmbeddingFiles {
  readonly embeddings: string;
  /** This file names the image of each row, one in a line. It is null for JSON lines, whose rows name their images. */
  readonly items: string | null;
  /** This file lists the corrupt images, and exists only if there are any. */
  readonly broken: string;
  readonly about: string;
  /** This folder holds the partial output. */
  readonly unfinished: string;
}

export function embeddingFiles(output: string): EmbeddingFiles {
  return {
    embeddings: output,
    items: output.endsWith('.jsonl') ? null : `${output}.items.jsonl`,
    broken: `${output}.broken.jsonl`,
    about: `${output}.json`,
    unfinished: `${output}.unfinished`,
  };
}

/** Reads the metadata file. @throws EmbeddingsDamagedError, and errors of the file system */
export function readAbout(path: string): EmbeddingsAbout {
  const { size } = statSync(path);
  if (size > MAX_ABOUT_BYTES) throw new EmbeddingsDamagedError(path, `it has ${size} bytes`);
  return readJson(path, isAbout, `it is not a description of format ${ABOUT_FORMAT}`);
}

/** Reads a JSON file. @throws EmbeddingsDamagedError, with `problem` if `isValid` rejects its value */
export function readJson<T>(path: string, isValid: (value: unknown) => value is T, problem: string): T {
  let value: unknown;
  try {
    value = JSON.parse(readFileSync(path, 'utf8'));
  } catch (cause) {
    throw new EmbeddingsDamagedError(path, 'it is not valid JSON', { cause });
  }
  if (!isValid(value)) throw new EmbeddingsDamagedError(path, problem);
  return value;
}

/** Returns the entries for formats that have metadata in their header. */
export function metadataOf({ model, data, unitLength, mirrored }: EmbeddingSettings): Readonly<Record<string, string>> {
  return {
    format: ABOUT_FORMAT,
    model: model.sha256,
    data: data.fingerprint,
    unitLength: String(unitLength),
    mirrored: String(mirrored),
  };
}

/**
 * Says why the stored embeddings belong to another job and must not be overwritten, or returns null.
 * @param formerHash The hash that older files hold for the wanted model.
 */
export function describeSettingsChange(
  stored: EmbeddingSettings,
  wanted: EmbeddingSettings,
  formerHash?: string,
): string | null {
  if (![wanted.model.sha256, formerHash].includes(stored.model.sha256)) return 'another model';
  // Changed data can be updated only if content hashes tell which images have changed.
  if (wanted.data.content === undefined && stored.data.fingerprint !== wanted.data.fingerprint) return 'other data';
  const keys = ['layout', 'dimension', 'unitLength', 'mirrored'] as const;
  const options = keys.filter((key) => stored[key] !== wanted[key]);
  return options.length === 0 ? null : `other options (${options.join(', ')})`;
}

/** Says why an update must compute every row again, even those of unchanged images, or returns null. */
export function whyRowsAreStale(stored: EmbeddingSettings, wanted: EmbeddingSettings): string | null {
  if (stored.precision !== wanted.precision) {
    return `it was computed in ${stored.precision}, not ${wanted.precision} (--precision=${stored.precision} keeps that)`;
  }
  if (stored.data.content === undefined && wanted.data.content !== undefined) {
    return 'an earlier version wrote it, without recording the contents of its images';
  }
  return stored.data.decoding === wanted.data.decoding ? null : 'its images were decoded by other rules';
}

/** Whether the rows are not stale and no image has changed. The caller has already checked `describeSettingsChange`. */
export function isUpToDate(stored: EmbeddingSettings, wanted: EmbeddingSettings): boolean {
  const keys = ['fingerprint', 'content'] as const;
  return whyRowsAreStale(stored, wanted) === null && keys.every((key) => stored.data[key] === wanted.data[key]);
}

/** Whether a finished file is up to date, and has no unreadable images to retry with a newly installed decoder. */
export function needsNoWork(about: EmbeddingsAbout, wanted: EmbeddingSettings): boolean {
  // A retry keeps the other rows by their digests, so it is not made for a caller that gives no `content`.
  return isUpToDate(about, wanted) && (about.broken === 0 || wanted.data.content === undefined);
}

export function isSettings(value: unknown): value is EmbeddingSettings {
  const { layout, dimension, unitLength, mirrored, precision, model, data } = fieldsOf(value);
  const [ofModel, ofData] = [fieldsOf(model), fieldsOf(data)];
  return (
    typeof layout === 'string' &&
    Object.hasOwn(LAYOUTS, layout) &&
    isCount(dimension) &&
    dimension > 0 &&
    typeof unitLength === 'boolean' &&
    typeof mirrored === 'boolean' &&
    (precision === 'fp32' || precision === 'bf16' || precision === 'fp16') &&
    [ofModel['sha256'], ofModel['path']].every((text) => typeof text === 'string') &&
    [ofData['name'], ofData['path'], ofData['kind'], ofData['fingerprint']].every((text) => typeof text === 'string') &&
    [undefined, 1, 2, 3, 4, 5, 6].includes(ofData['readerVersion'] as number) &&
    Object.values(fieldsOf(ofData['labels'])).every((text) => text === undefined || typeof text === 'string') &&
    isCount(ofData['images'])
  );
}

/** Returns an object's fields, and no fields for any other value. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>) : {};
}

function isAbout(value: unknown): value is EmbeddingsAbout {
  const { format, rows, broken, bytes } = fieldsOf(value);
  return format === ABOUT_FORMAT && [rows, broken, bytes].every(isCount) && isSettings(value);
}
