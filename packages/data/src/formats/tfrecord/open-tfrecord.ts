import { readdirSync, statSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { column } from '../../core/columns.ts';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import { fingerprintOf, imageDataset, type ImageDataset } from '../../core/image-dataset.ts';
import { itemTable, lazyItem } from '../../core/item-table.ts';
import { labelledClasses } from '../../core/labels.ts';
import { type ProgressOptions, walkProgress } from '../../core/walk-progress.ts';
import { openWindow } from '../../core/window.ts';
import { FormatError, type FormatFault, FormatUnsupportedError, NoImagesError } from '../../errors.ts';
import { MAX_IMAGE_BYTES } from '../../limits.ts';
import { asDataError } from '../folder.ts';
import { maskedCrc32c } from './crc32c.ts';
import { type FeatureValue, firstValuesOf } from './example.ts';

const FORMAT = 'a TFRecord file of images';

/** These are the common feature names. The first one that an example has is used. */
const IMAGE_NAMES = ['image/encoded', 'image', 'image_raw', 'img', 'jpeg', 'data'];
const LABEL_NAMES = ['image/class/label', 'label', 'image/label', 'class', 'identity', 'id', 'image/source_id'];

/** A record starts with its u64 length and that length's checksum. The data and its checksum follow. */
const HEADER_BYTES = 12;
const CHECKSUM_BYTES = 4;

/**
 * Opens a TFRecord file or a folder of them, in which each record is a tf.train.Example with an encoded image and a
 * label. Every record is read once to get its label and verify its checksum, and images are later read by offset. The
 * index takes 26 bytes of memory for each image.
 * Source: tensorflow/tensorflow tensorflow/core/lib/io/record_writer.h.
 *
 * @throws FormatError, FormatUnsupportedError, DataMissingError, DataUnreadableError, NoImagesError, OutsideLinkError
 */
export async function openTfRecord(path: string, options: LinkOptions & ProgressOptions): Promise<ImageDataset> {
  const files = recordFiles(path, options);
  // Each column is a growable typed array with one entry for each image.
  const imageOffsets = column(Float64Array);
  const sizes = column(Uint32Array);
  const fileOf = column(Uint16Array);
  const recordOffsets = column(Float64Array);
  const labels = labelledClasses();
  const reportProgress = walkProgress(files, options);
  for (const [file, filePath] of files.entries()) {
    for await (const { offset, image, label } of examplesOf(filePath)) {
      imageOffsets.push(image.offset);
      sizes.push(image.bytes);
      fileOf.push(file);
      recordOffsets.push(offset);
      labels.push(label);
      reportProgress(file, image.offset + image.bytes);
    }
  }
  const numItems = imageOffsets.values().length;
  if (numItems === 0) throw new NoImagesError(path, 'no record');
  const { classes, classIndex } = labels.finish();
  const name = basename(path);
  const fileAt = (index: number): string => files[fileOf.values()[index] as number] as string;
  const items = itemTable(numItems, (index) =>
    lazyItem(() => `${basename(fileAt(index))}@${recordOffsets.values()[index]}`, {
      classIndex: classIndex[index] as number,
    }),
  );
  return imageDataset({
    name,
    classes,
    items,
    notes: [`${name}: ${classes.length} classes, ${numItems} images in TFRecord`],
    fingerprint: fingerprintOf(classes, items, (index) => sizes.values()[index] as number),
    locate: (index) => ({
      kind: 'bytes',
      path: fileAt(index),
      offset: imageOffsets.values()[index] as number,
      bytes: sizes.values()[index] as number,
    }),
  });
}

function recordFiles(path: string, options: LinkOptions): string[] {
  try {
    if (!statSync(path).isDirectory()) return [resolve(path)];
    const names = readdirSync(path).filter((name) => /tfrecord|-\d{5}-of-\d{5}/i.test(name));
    if (names.length === 0)
      throw new FormatError(path, 'a folder of TFRecord files', 'no file in it has tfrecord in its name');
    return names.sort().map(dataFolder(path, options).pathOf);
  } catch (error) {
    throw asDataError(path, error);
  }
}

interface FoundImage {
  /** This is the record's offset in the file. */
  readonly offset: number;
  /** This is the encoded image's byte range in the file. */
  readonly image: { readonly offset: number; readonly bytes: number };
  readonly label: string;
}

/** Walks through the records of a TFRecord file, and yields the image that each one holds. */
async function* examplesOf(path: string): AsyncGenerator<FoundImage> {
  await using file = await openWindow(path);
  const formatError = (offset: number, reason: string, fault?: FormatFault): FormatError =>
    new FormatError(path, FORMAT, `at byte ${offset}: ${reason}`, fault && { fault });
  for (let offset = 0; offset < file.bytes;) {
    const header = Buffer.from(await file.read(offset, HEADER_BYTES));
    if (header.length < HEADER_BYTES) throw formatError(offset, 'it ends within the header of a record', 'truncated');
    if (header.readUInt32LE(8) !== maskedCrc32c(header.subarray(0, 8))) {
      // These are the signatures of gzip and zlib.
      if (offset === 0 && [0x1f8b, 0x7801, 0x789c, 0x78da].includes(header.readUInt16BE(0))) {
        const remedy = 'decompress it, because images are read by their offset';
        throw new FormatUnsupportedError(path, 'a compressed TFRecord file', remedy);
      }
      throw formatError(offset, 'a record length has a wrong checksum', 'length-checksum');
    }
    const length = Number(header.readBigUInt64LE());
    if (length > MAX_IMAGE_BYTES || offset + HEADER_BYTES + length + CHECKSUM_BYTES > file.bytes) {
      const found = `a record of ${length} bytes where ${file.bytes - offset - HEADER_BYTES} are left`;
      throw formatError(offset, found, 'truncated');
    }
    const record = await file.read(offset + HEADER_BYTES, length + CHECKSUM_BYTES);
    const data = record.subarray(0, length);
    if (record.readUInt32LE(length) !== maskedCrc32c(data))
      throw formatError(offset, 'a record has a wrong checksum', 'data-checksum');
    const { image, label } = parseExample(data, (reason) => formatError(offset, reason));
    yield { offset, image: { offset: offset + HEADER_BYTES + image.offset, bytes: image.bytes }, label };
    offset += HEADER_BYTES + length + CHECKSUM_BYTES;
  }
}

function parseExample(example: Buffer, formatError: (reason: string) => Error): Omit<FoundImage, 'offset'> {
  let features: Map<string, FeatureValue>;
  try {
    features = firstValuesOf(example);
  } catch (cause) {
    throw formatError(`no tf.train.Example (${(cause as Error).message})`);
  }
  const firstPresent = (names: readonly string[]): FeatureValue =>
    names.map((name) => features.get(name)).find((value) => value !== undefined) ?? null;
  const [image, label] = [firstPresent(IMAGE_NAMES), firstPresent(LABEL_NAMES)];
  const found = [...features.keys()].slice(0, 20).join(', ');
  if (!Buffer.isBuffer(image))
    throw formatError(`no image among its features (${found}); expected bytes in ${IMAGE_NAMES.join(', ')}`);
  if (label === null)
    throw formatError(`no label among its features (${found}); expected one of ${LABEL_NAMES.join(', ')}`);
  return { image: { offset: image.byteOffset - example.byteOffset, bytes: image.length }, label: label.toString() };
}
