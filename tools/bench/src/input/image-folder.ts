import { copyFile, mkdir, mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import sharp from 'sharp';
import type { InputOptions } from './options.ts';

/** Each class folder gets this many images. */
const PER_CLASS = 16;
/** Noise takes far longer to make than to load, so this many files of it are copied in turn. */
const NUM_NOISES = 64;

export interface ImageFolder extends AsyncDisposable {
  readonly path: string;
  readonly bytes: number;
}

/** Copies the photos in `data`, or else writes JPEG files of blurred noise at quality 90, which compresses about as well. */
export async function imageFolder({ images, data, size }: InputOptions): Promise<ImageFolder> {
  const photos = data === null ? [] : await photosIn(data);
  const path = await mkdtemp(join(tmpdir(), 'circlet-bench-input-'));
  let bytes = 0;
  for (let index = 0; index < images; index++) {
    const folder = join(path, `class${Math.floor(index / PER_CLASS)}`);
    await mkdir(folder, { recursive: true });
    const isNew = data === null && index < NUM_NOISES;
    const photo = isNew ? undefined : photos[index % photos.length];
    const file = join(folder, `${index}${extname(photo ?? 'noise.jpg')}`);
    await (photo === undefined ? writeNoise(file, size, index) : copyFile(photo, file));
    if (isNew) photos.push(file);
    bytes += (await stat(file)).size;
  }
  return { path, bytes, [Symbol.asyncDispose]: () => rm(path, { recursive: true }) };
}

async function photosIn(folder: string): Promise<string[]> {
  const names = (await readdir(folder, { recursive: true })).filter((name) => /\.(jpe?g|png)$/i.test(name));
  if (names.length === 0) throw new Error(`--data: ${folder} holds no JPEG or PNG file`);
  return names.sort().map((name) => join(folder, name));
}

async function writeNoise(file: string, size: InputOptions['size'], index: number): Promise<void> {
  const grey = 64 + (index % 128);
  const background = { r: grey, g: grey, b: grey };
  const noise = { type: 'gaussian', mean: grey, sigma: 40 } as const;
  await sharp({ create: { ...size, channels: 3, background, noise } })
    .blur(1.5)
    .jpeg({ quality: 90 })
    .toFile(file);
}
