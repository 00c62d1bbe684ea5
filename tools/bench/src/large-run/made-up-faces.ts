import { closeSync, mkdirSync, openSync, symlinkSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { keyedRandom } from '@circlet/data';
import sharp from 'sharp';

export type Kind = 'recordio' | 'table';

/** MS1MV2 has about this many images of each person. */
export const IMAGES_PER_CLASS = 68;
/** One class in this many is held out. */
export const UNSEEN_EVERY = 400;
/** The training classes repeat the images of this many, which keeps the set small on disk. */
const NUM_DISTINCT_CLASSES = 20;

/** Writes a data set of JPEG files, and returns the path to train on. */
export async function writeFaces(folder: string, kind: Kind, numClasses: number): Promise<string> {
  mkdirSync(folder);
  return kind === 'table' ? await writeTable(folder, numClasses) : await writeRecordIo(folder, numClasses);
}

/** Returns which made-up person a class shows. Each held-out class has its own. */
function personOf(classIndex: number): number {
  return (classIndex + 1) % UNSEEN_EVERY === 0 ? classIndex : classIndex % NUM_DISTINCT_CLASSES;
}

/** Draws random colours in cells of 4×4 pixels. At 112×112, that compresses about as well as a face. */
async function imagesOf(person: number, side: number, count: number = IMAGES_PER_CLASS): Promise<Buffer[]> {
  const [random, cells] = [keyedRandom(person), side / 4];
  const images: Buffer[] = [];
  for (let index = 0; index < count; index++) {
    const colours = Uint8Array.from({ length: 3 * cells ** 2 }, () => 64 + random.below(128));
    const image = sharp(colours, { raw: { width: cells, height: cells, channels: 3 } });
    images.push(await image.resize(side, side, { kernel: 'linear' }).jpeg().toBuffer());
  }
  return images;
}

/** The table names one file for each image, of 112×112 pixels. Most class folders are links to a few real ones. */
async function writeTable(folder: string, numClasses: number): Promise<string> {
  const path = join(folder, 'labels.csv');
  const table = openSync(path, 'w');
  writeSync(table, 'path,label\n');
  const nameOf = (classIndex: number): string => `id${String(classIndex).padStart(7, '0')}`;
  const files = Array.from({ length: IMAGES_PER_CLASS }, (_, index) => `${String(index).padStart(6, '0')}.jpg`);
  for (let classIndex = 0; classIndex < numClasses; classIndex++) {
    const name = nameOf(classIndex);
    if (personOf(classIndex) === classIndex) {
      mkdirSync(join(folder, name));
      const images = await imagesOf(classIndex, 112);
      images.forEach((image, index) => writeFileSync(join(folder, name, files[index] as string), image));
    } else symlinkSync(nameOf(personOf(classIndex)), join(folder, name));
    writeSync(table, files.map((file) => `${name}/${file},${name}\n`).join(''));
  }
  closeSync(table);
  return path;
}

/** The file has images of 8×8 pixels, so that 5.8 million take 2 GB. */
export async function writeRecordIo(
  folder: string,
  numClasses: number,
  imagesPerClass: number = IMAGES_PER_CLASS,
): Promise<string> {
  const [rec, idx] = [openSync(join(folder, 'train.rec'), 'w'), openSync(join(folder, 'train.idx'), 'w')];
  const people = new Map<number, Buffer[]>();
  let [key, offset] = [0, 0];
  for (let classIndex = 0; classIndex < numClasses; classIndex++) {
    const person = personOf(classIndex);
    const images = people.get(person) ?? (await imagesOf(person, 8, imagesPerClass));
    people.set(person, images);
    let lines = '';
    const records = images.map((image) => {
      // A record has a magic number, its length, a header of 24 bytes with the label and the key, and the image.
      const record = Buffer.alloc(4 * Math.ceil((32 + image.length) / 4));
      record.writeUInt32LE(0xced7230a, 0);
      record.writeUInt32LE(24 + image.length, 4);
      record.writeFloatLE(classIndex, 12);
      record.writeUInt32LE(++key, 16);
      image.copy(record, 32);
      lines += `${key}\t${offset}\n`;
      offset += record.length;
      return record;
    });
    writeSync(rec, Buffer.concat(records));
    writeSync(idx, lines);
  }
  [rec, idx].forEach((file) => closeSync(file));
  return folder;
}
