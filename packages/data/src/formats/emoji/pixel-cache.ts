import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { loadSharp } from '../../image/sharp.ts';
import { buildOnce } from './build-once.ts';
import type { EmojiDrawing } from './catalogue.ts';
import { rasterise } from './rasterise.ts';
import { emojiImageBytes, emojiSets } from './sets.ts';

/** The pixels are followed by their SHA-256, so that a damaged file is detected and rebuilt. */
const digestBytes = 32;

/**
 * Returns the default cache folder: `$XDG_CACHE_HOME/circlet/data`, or `~/.cache/circlet/data`. The XDG specification
 * says to ignore the variable when it is not an absolute path.
 */
export function defaultCacheDir(): string {
  const fromEnvironment = process.env['XDG_CACHE_HOME'] ?? '';
  return join(isAbsolute(fromEnvironment) ? fromEnvironment : join(homedir(), '.cache'), 'circlet', 'data');
}

/**
 * Returns the path of the cache file with all rendered emoji, [N, 32, 32, 3], and builds it if necessary.
 *
 * @throws DataCacheError
 */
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
      const pixels = await rasterise(drawings, onProgress);
      return Buffer.concat([pixels, sha256(pixels)]);
    },
  });
  return path;
}

/** Hashes the versions of the icon sets and the renderer, because they determine the pixels. */
function cacheKey(): string {
  const parts = [
    ...emojiSets.map((set) => `${set.name}@${set.version}`),
    `rsvg@${loadSharp().versions.rsvg ?? '?'}`,
    'draw-1',
  ];
  return createHash('sha256').update(parts.join('\n')).digest('hex').slice(0, 16);
}

function isIntact(contents: Uint8Array, numBytes: number): boolean {
  if (contents.length !== numBytes + digestBytes) return false;
  return sha256(contents.subarray(0, numBytes)).equals(contents.subarray(numBytes));
}

function sha256(pixels: Uint8Array): Buffer {
  return createHash('sha256').update(pixels).digest();
}
