import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { column } from '../../core/columns.ts';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import { fingerprintOf, imageDataset, type ImageDataset } from '../../core/image-dataset.ts';
import { itemTable, lazyItem } from '../../core/item-table.ts';
import { classOfFloat, numberClasses } from '../../core/number-classes.ts';
import { type ProgressOptions, walkProgress } from '../../core/walk-progress.ts';
import { FormatError, NoImagesError } from '../../errors.ts';
import { asDataError } from '../folder.ts';
import { type ClassRange, countWrongRanges } from './class-ranges.ts';
import { keysInFileOrder } from './keys.ts';
import { readProperty } from './property.ts';
import { type WalkedRecord, walkRecords } from './walk.ts';

/**
 * Opens images in MXNet's RecordIO: one .rec file, or a folder of them, such as InsightFace's `train.rec`, `train.idx`
 * and `property`. Classes come from the labels of the image records. InsightFace's records without an image give each
 * class's range of keys. Those ranges are floats and wrong beyond 2^24, so they only serve as a check.
 *
 * The index takes 26 bytes of memory for each image.
 *
 * @throws DataMissingError, DataUnreadableError, FormatError, NoImagesError, OutsideLinkError
 */
export async function openRecordIO(path: string, options: LinkOptions & ProgressOptions = {}): Promise<ImageDataset> {
  const files = await recordFiles(path, options);
  const offsets = column((length) => new Float64Array(length));
  const sizes = column((length) => new Uint32Array(length));
  const labels = column((length) => new Int32Array(length));
  const fileOf = column((length) => new Uint16Array(length));
  const keys = column((length) => new Float64Array(length));
  const caveats: string[] = [];
  const ranges: ClassRange[] = [];
  const reportProgress = walkProgress(files, options);
  let numWithoutImage = 0;
  let numUnindexed = 0;
  for (const [file, rec] of files.entries()) {
    const idx = idxPathOf(rec);
    const keyAt = existsSync(idx) ? await keysInFileOrder(idx) : null;
    const addRecord = (record: WalkedRecord): void => {
      const key = keyAt === null ? record.offset : keyAt.of(record.offset);
      if (key === null) {
        numUnindexed++;
        return;
      }
      if (record.imageBytes === 0) {
        numWithoutImage++;
        const [first, end] = record.labels;
        if (key > 0 && files.length === 1 && first !== undefined && end !== undefined) ranges.push({ first, end });
        return;
      }
      const label = classOfFloat(record.label);
      if (label === null) {
        const found = `the record at byte ${record.offset} has label ${record.label}, expected a non-negative integer`;
        throw new FormatError(rec, 'a RecordIO file of images', found);
      }
      offsets.push(record.offset);
      sizes.push(record.imageBytes);
      labels.push(label);
      fileOf.push(file);
      keys.push(key);
    };
    for await (const records of walkRecords(rec)) {
      records.forEach(addRecord);
      const last = records.at(-1);
      if (last !== undefined) reportProgress(file, last.offset + last.imageBytes);
    }
    keyAt?.mustBeDone();
  }
  const name = basename(path);
  if (offsets.values().length === 0) throw new NoImagesError(path, `${numWithoutImage} records without an image`);
  const { classes, classIndex } = numberClasses(labels.values());
  const table = { offsets: offsets.values(), sizes: sizes.values(), fileOf: fileOf.values(), keys: keys.values() };
  const numItems = classIndex.length;
  const hasKeys = files.map((rec) => existsSync(idxPathOf(rec)));
  const items = itemTable(numItems, (index) => {
    const file = table.fileOf[index] as number;
    const idOf = (): string =>
      `${basename(files[file] as string)}${hasKeys[file] === true ? '#' : '@'}${table.keys[index]}`;
    return lazyItem(idOf, { classIndex: classIndex[index] as number });
  });
  if (numWithoutImage > 0) caveats.push(`${name}: ${numWithoutImage} records without an image are skipped`);
  if (numUnindexed > 0) caveats.push(`${name}: ${numUnindexed} records are not in the index and are skipped`);
  const numWrong = countWrongRanges(ranges, table.keys, labels.values());
  if (numWrong > 0)
    caveats.push(`${name}: ${numWrong} class ranges do not agree with the images' labels, so the labels are used`);
  caveats.push(...(await readProperty(path, classes.length)));
  return imageDataset({
    name,
    classes,
    items,
    notes: [`${name}: ${classes.length} classes, ${numItems} images in RecordIO`],
    caveats,
    fingerprint: fingerprintOf(classes, items, (index) => table.sizes[index] as number),
    ignored: { hidden: 0, notAnImage: numWithoutImage + numUnindexed, outsideClasses: 0, duplicate: 0 },
    locate: (index) => ({
      kind: 'recordio',
      path: files[table.fileOf[index] as number] as string,
      offset: table.offsets[index] as number,
    }),
  });
}

function idxPathOf(rec: string): string {
  return rec.replace(/\.rec$/i, '.idx');
}

async function recordFiles(path: string, options: LinkOptions): Promise<string[]> {
  try {
    const isFile = (await stat(path)).isFile();
    const folder = dataFolder(isFile ? dirname(path) : path, options);
    const names = isFile ? [basename(path)] : (await readdir(path)).filter((file) => /\.rec$/i.test(file)).sort();
    if (names.length === 0) throw new FormatError(path, 'a folder with RecordIO files', 'no file in it ends with .rec');
    // These files are read too if they exist, so their links are checked here.
    [...names.map(idxPathOf), 'property'].forEach(folder.at);
    return isFile ? [resolve(path)] : names.map(folder.at);
  } catch (error) {
    throw asDataError(path, error);
  }
}
