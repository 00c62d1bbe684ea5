import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import sharp from 'sharp';

/** Random resized crops decode a photo at each use, which at full size would cost more than a miniature's step. */
const SIDE = 96;

/**
 * Copies small versions of the Grocery Store data set's photos, and holds out every second class. The set for tuning has
 * other photos than the reported set, and holds out the classes that the reported set trains on.
 */
export async function copyGrocerySubset(dataset: string, into: string, isTuning: boolean): Promise<void> {
  const from = join(dataset, isTuning ? 'train' : 'test');
  const photos = readdirSync(from, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.jpg'));
  const classes = [...new Set(photos.map((photo) => dirname(photo)))].sort();
  for (const photo of photos) {
    const isHeldOut = classes.indexOf(dirname(photo)) % 2 === (isTuning ? 1 : 0);
    const copy = join(into, isHeldOut ? 'test' : 'train', basename(dirname(photo)), basename(photo));
    if (existsSync(copy)) continue;
    mkdirSync(dirname(copy), { recursive: true });
    const small = sharp(join(from, photo)).resize(SIDE, SIDE, { fit: 'outside' }).jpeg({ quality: 95 });
    writeFileSync(copy, await small.toBuffer());
  }
}
