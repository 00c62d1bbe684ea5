import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { forEachIndex } from '@circlet/common/internal/waiting';
import { loadSharp } from '../../image/sharp.ts';
import { buildOnce } from './build-once.ts';
import type { EmojiDrawing } from './catalogue.ts';
import { emojiImageBytes, emojiSets, emojiSide } from './sets.ts';

/** The pixels are followed by their SHA-256, so that a damaged file is detected and rebuilt. */
const digestBytes = 32;

/** Returns the cache file of the emoji data set's pixels, [N, 32, 32, 3], built if needed. @throws DataCacheError */
export async function cachedPixels(
  drawings: readonly EmojiDrawing[],
  cacheDir: string,
  onProgress: (numDone: number) => void,
): Promise<string> {
  const path = join(cacheDir, `emoji-${cacheKey()}.rgb`);
  const numBytes = drawings.length * emojiImageBytes;
  await buildOnce({
    path,
    maybeRead: async () => {
      const contents = await readFile(path).catch(() => null);
      return contents !== null && isIntact(contents, numBytes) ? contents : null;
    },
    build: async () => {
      const pixels = await render(drawings, onProgress);
      return Buffer.concat([pixels, sha256(pixels)]);
    },
  });
  return path;
}

/** Hashes the versions of the icon sets and the renderer, because they determine the pixels. */
function cacheKey(): string {
  const sets = emojiSets.map((set) => `${set.name}@${set.version}`);
  // `draw-1` is the version of the function `draw` below. Increase it when that gives other pixels.
  const parts = [...sets, `rsvg@${loadSharp().versions.rsvg ?? '?'}`, 'draw-1'];
  return createHash('sha256').update(parts.join('\n')).digest('hex').slice(0, 16);
}

function isIntact(contents: Uint8Array, numBytes: number): boolean {
  if (contents.length !== numBytes + digestBytes) return false;
  return sha256(contents.subarray(0, numBytes)).equals(contents.subarray(numBytes));
}

function sha256(pixels: Uint8Array): Buffer {
  return createHash('sha256').update(pixels).digest();
}

/** libuv's pool may run fewer at a time. */
const MAX_CONCURRENT_RENDERS = 8;

/** Renders the drawings on white to [N, 32, 32, 3], which takes about 20 s on two cores. */
async function render(drawings: readonly EmojiDrawing[], onProgress: (numDone: number) => void): Promise<Uint8Array> {
  const pixels = new Uint8Array(drawings.length * emojiImageBytes);
  let numDone = 0;
  await forEachIndex(drawings.length, MAX_CONCURRENT_RENDERS, async (index) => {
    pixels.set(await draw(drawings[index] as EmojiDrawing), index * emojiImageBytes);
    onProgress(++numDone);
  });
  return pixels;
}

function draw({ body, left, top, width, height }: EmojiDrawing): Promise<Buffer> {
  const svg =
    `<svg xmlns="http://www.w3.org/2000/svg" xmlns:xlink="http://www.w3.org/1999/xlink" ` +
    `width="${emojiSide}" height="${emojiSide}" viewBox="${left} ${top} ${width} ${height}">${body}</svg>`;
  return loadSharp()(Buffer.from(svg))
    .flatten({ background: '#ffffff' })
    .resize(emojiSide, emojiSide, { fit: 'contain', background: '#ffffff' })
    .toColourspace('srgb')
    .removeAlpha()
    .raw()
    .toBuffer();
}
