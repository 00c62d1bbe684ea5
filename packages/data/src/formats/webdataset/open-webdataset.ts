import { basename } from 'node:path';
import { column, TextColumn } from '../../core/columns.ts';
import type { LinkOptions } from '../../core/data-folder.ts';
import { fingerprintOf, imageDataset, type ImageDataset } from '../../core/image-dataset.ts';
import { itemTable, lazyItem } from '../../core/item-table.ts';
import { labelledClasses } from '../../core/labels.ts';
import { SkipLog } from '../../core/skipped-files.ts';
import { type ProgressOptions, walkProgress } from '../../core/walk-progress.ts';
import { type FileWindow, openWindow } from '../../core/window.ts';
import { FormatError, NoImagesError } from '../../errors.ts';
import { MAX_MEMBER_BYTES } from '../../limits.ts';
import { shardsOf } from './shards.ts';
import { type TarMember, tarMembers } from './tar.ts';

const FORMAT = 'a WebDataset shard';

/** A sample's image is a field such as `jpg`, optionally prefixed with `image.` or `img.`. */
const IMAGE_FIELD = /^(?:(?:image|img)\.)?(?:jpe?g|png|pgm|ppm|webp)$/;

/** The label is the first of these keys that a sample's JSON has. */
const LABEL_KEYS = ['label', 'class', 'cls', 'identity'];

/**
 * Opens WebDataset shards: tar archives in which the members with the same name up to the first dot form a sample. Its
 * image is a field such as `jpg` or `png`, and its class is the content of `cls`, or `label` in `json`. Only headers
 * and labels are read here, and images later by offset. The index takes about 45 bytes of memory for each image.
 * Source: webdataset/webdataset src/webdataset/tariterators.py.
 *
 * @throws FormatError, FormatUnsupportedError, DataMissingError, DataUnreadableError, NoImagesError, OutsideLinkError
 */
export async function openWebDataset(path: string, options: LinkOptions & ProgressOptions): Promise<ImageDataset> {
  const shards = shardsOf(path, options);
  // Each column is a growable array with one entry for each image. An image whose size exceeds 32 bits is skipped.
  const offsets = column(Float64Array);
  const sizes = column(Uint32Array);
  const shardOf = column(Uint16Array);
  const keys = new TextColumn();
  const labels = labelledClasses();
  const reportProgress = walkProgress(shards, options);
  const skipLog = new SkipLog();
  let numWithoutImage = 0;
  for (const [shard, file] of shards.entries()) {
    for await (const { key, label, image } of samplesOf(file)) {
      if (image === null || image.bytes >= 2 ** 32) {
        numWithoutImage++;
        skipLog.add('sampleWithoutImage', key);
        continue;
      }
      if (label === null) {
        const expected = `sample ${key} has no field cls, and no ${LABEL_KEYS.join(', ')} in json; without such labels, images need a folder for each class`;
        throw new FormatError(file, FORMAT, expected);
      }
      labels.push(label);
      keys.push(key);
      offsets.push(image.offset);
      sizes.push(image.bytes);
      reportProgress(shard, image.offset + image.bytes);
      shardOf.push(shard);
    }
  }
  const numItems = offsets.values().length;
  if (numItems === 0) throw new NoImagesError(path, `${numWithoutImage} samples without an image`);
  const { classes, classIndex } = labels.finish();
  const items = itemTable(numItems, (index) =>
    lazyItem(() => `${basename(shards[shardOf.values()[index] as number] as string)}/${keys.at(index)}`, {
      classIndex: classIndex[index] as number,
    }),
  );
  const name = basename(path);
  return imageDataset({
    name,
    classes,
    items,
    notes: [
      `${name}: ${classes.length} classes, ${numItems} images in ${shards.length} shards; ${numWithoutImage} samples without an image`,
    ],
    fingerprint: fingerprintOf(classes, items, (index) => sizes.values()[index] as number),
    caveats: skipLog.lines,
    ignored: skipLog.ignored,
    skipped: skipLog.skipped,
    locate: (index) => ({
      kind: 'bytes',
      path: shards[shardOf.values()[index] as number] as string,
      offset: offsets.values()[index] as number,
      bytes: sizes.values()[index] as number,
    }),
  });
}

/** Tells whether the first image of a tar archive has a label file, as WebDataset stores it. */
export async function isWebDatasetShard(path: string): Promise<boolean> {
  try {
    for await (const { image, label } of samplesOf(path)) if (image !== null) return label !== null;
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
  }
  return false;
}

interface Sample {
  readonly key: string;
  label: string | null;
  image: TarMember | null;
  readonly fields: Set<string>;
}

/** Yields the samples of a WebDataset tar file. A sample is a run of files whose names share a key. */
async function* samplesOf(path: string): AsyncGenerator<Sample> {
  await using file = await openWindow(path);
  // The cast stops TypeScript from narrowing the variable to null.
  let sample = null as Sample | null;
  try {
    for await (const member of tarMembers(file)) {
      const name = member.isFile ? splitMemberName(member.name) : null;
      if (name === null) continue;
      if (sample?.key !== name.key) {
        if (sample !== null) yield sample;
        sample = { key: name.key, label: null, image: null, fields: new Set() };
      }
      if (sample.fields.has(name.field)) throw new Error(`sample ${name.key} has the field ${name.field} twice`);
      sample.fields.add(name.field);
      if (IMAGE_FIELD.test(name.field)) sample.image ??= member;
      else if (name.field === 'cls' || name.field === 'json')
        sample.label ??= await readLabel(file, member, name.field);
    }
  } catch (cause) {
    // An error with a `code`, such as a failed read, is not a fault of the format.
    const { code } = cause as { code?: unknown };
    if (typeof code === 'string') throw cause;
    throw new FormatError(path, FORMAT, (cause as Error).message, { cause });
  }
  if (sample !== null) yield sample;
}

/** Splits a member's path at the first dot of its file name. Returns null for a member that belongs to no sample. */
function splitMemberName(name: string): { readonly key: string; readonly field: string } | null {
  const slash = name.lastIndexOf('/');
  const dot = name.indexOf('.', slash + 1);
  // Hidden files, names without an extension and WebDataset's `__metadata__` files are not data.
  const isData = dot > slash + 1 && !/^__.*__/.test(name.slice(slash + 1));
  return isData ? { key: name.slice(0, dot), field: name.slice(dot + 1).toLowerCase() } : null;
}

async function readLabel(file: FileWindow, { name, offset, bytes }: TarMember, field: string): Promise<string | null> {
  if (bytes > MAX_MEMBER_BYTES) throw new Error(`${name} has ${bytes} bytes, expected at most ${MAX_MEMBER_BYTES}`);
  const text = (await file.read(offset, bytes)).toString('utf8').trim();
  if (field === 'cls') return text;
  let found: unknown;
  try {
    found = JSON.parse(text);
  } catch (cause) {
    throw new Error(`${name} is not valid JSON`, { cause });
  }
  const metadata = typeof found === 'object' && found !== null ? (found as Record<string, unknown>) : {};
  const label = LABEL_KEYS.map((key) => metadata[key]).find(
    (value) => typeof value === 'string' || typeof value === 'number',
  );
  return label === undefined ? null : String(label);
}
