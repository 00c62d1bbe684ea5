import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import sharp from 'sharp';

export const SIDE = 112;
/** Each class folder gets this many images. */
const PER_CLASS = 16;

export interface JpegFolder extends AsyncDisposable {
  readonly path: string;
  readonly bytes: number;
}

/** Writes JPEG files at quality 90: the photos in `source`, or else blurred noise, which compresses about as well. */
export async function jpegFolder(numImages: number, source: string | null = null): Promise<JpegFolder> {
  const photos = source === null ? null : await photosIn(source);
  const path = await mkdtemp(join(tmpdir(), 'circlet-bench-input-'));
  let bytes = 0;
  for (let first = 0; first < numImages; first += PER_CLASS) {
    const folder = join(path, `class${String(first / PER_CLASS).padStart(5, '0')}`);
    await mkdir(folder);
    const count = Math.min(PER_CLASS, numImages - first);
    const sizes = Array.from({ length: count }, async (_, index) => {
      const file = await (photos === null ? noise(first + index) : shrunk(photos, first + index));
      await writeFile(join(folder, `${index}.jpg`), file);
      return file.length;
    });
    for (const size of await Promise.all(sizes)) bytes += size;
  }
  return { path, bytes, [Symbol.asyncDispose]: () => rm(path, { recursive: true }) };
}

async function photosIn(folder: string): Promise<string[]> {
  const names = (await readdir(folder, { recursive: true })).filter((name) => /\.(jpe?g|png)$/i.test(name));
  if (names.length === 0) throw new Error(`--data: ${folder} holds no JPEG or PNG file`);
  return names.sort().map((name) => join(folder, name));
}

async function shrunk(photos: readonly string[], index: number): Promise<Buffer> {
  return await sharp(photos[index % photos.length])
    .resize(SIDE, SIDE)
    .jpeg({ quality: 90 })
    .toBuffer();
}

async function noise(index: number): Promise<Buffer> {
  const grey = 64 + (index % 128);
  const background = { r: grey, g: grey, b: grey };
  const gaussian = { type: 'gaussian', mean: grey, sigma: 40 } as const;
  const image = sharp({ create: { width: SIDE, height: SIDE, channels: 3, background, noise: gaussian } });
  return await image.blur(1.5).jpeg({ quality: 90 }).toBuffer();
}
