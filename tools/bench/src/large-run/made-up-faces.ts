import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { keyedRandom } from '@circlet/data';
import sharp from 'sharp';

/** One class in this many is held out. */
const UNSEEN_EVERY = 400;
/** The training classes repeat the images of this many, which keeps the set small on disk. */
const NUM_DISTINCT_CLASSES = 20;

/** Returns which made-up person a class shows. Each held-out class has its own. */
function personOf(classIndex: number): number {
  return (classIndex + 1) % UNSEEN_EVERY === 0 ? classIndex : classIndex % NUM_DISTINCT_CLASSES;
}

/** Draws JPEGs of 8×8 pixels, each from four random colours. */
async function imagesOf(person: number, count: number): Promise<Buffer[]> {
  const random = keyedRandom(person);
  const images: Buffer[] = [];
  for (let index = 0; index < count; index++) {
    const colours = Uint8Array.from({ length: 12 }, () => 64 + random.below(128));
    const image = sharp(colours, { raw: { width: 2, height: 2, channels: 3 } });
    images.push(await image.resize(8, 8, { kernel: 'linear' }).jpeg().toBuffer());
  }
  return images;
}

/** Writes a RecordIO file and its index into `folder`. */
export async function writeRecordIo(folder: string, numClasses: number, imagesPerClass: number): Promise<void> {
  const [rec, idx] = [openSync(join(folder, 'train.rec'), 'w'), openSync(join(folder, 'train.idx'), 'w')];
  const people = new Map<number, Buffer[]>();
  let [key, offset] = [0, 0];
  for (let classIndex = 0; classIndex < numClasses; classIndex++) {
    const person = personOf(classIndex);
    const images = people.get(person) ?? (await imagesOf(person, imagesPerClass));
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
}
