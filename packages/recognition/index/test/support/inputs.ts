import { keyedRandom } from '@circlet/data';
import sharp from 'sharp';
import { type IndexModel, markEmbedding, type NewItem } from '../../src/index.ts';

/** Returns a model whose embedding is the image itself, shrunk to `side` × `side` grey pixels. */
export function pixelModel(side: number): IndexModel {
  const sha256 = String(side).padStart(64, String(side));
  const embed = async (image: Uint8Array | string): Promise<Float32Array> => {
    const pixels = await sharp(image).resize(side, side).greyscale().raw().toBuffer();
    return markEmbedding(
      Float32Array.from(pixels, (value) => value - 127.5),
      sha256,
    );
  };
  return { sha256, dimension: side * side, embed: (images) => Promise.all(images.map(embed)) };
}

/** Returns a model for tests that bring their own vectors. */
export function vectorModel(dimension: number): IndexModel {
  return { sha256: 'f'.repeat(64), dimension, embed: () => Promise.reject(new Error('Only vectors are expected.')) };
}

/** Returns a PNG of a thing, which is a random pattern. Each shot adds noise of its own. */
export function photo(thing: number, shot = 0): Promise<Buffer> {
  const [pattern, noise] = [keyedRandom(thing), keyedRandom(thing, shot)];
  const pixels = Uint8Array.from({ length: 64 }, () => 30 + pattern.below(170) + noise.below(50));
  return sharp(pixels, { raw: { width: 8, height: 8, channels: 1 } })
    .resize(64, 64)
    .png()
    .toBuffer();
}

export function randomVector(dimension: number, ...key: number[]): Float32Array {
  const random = keyedRandom(...key);
  const vector = Float32Array.from({ length: dimension }, () => random.between(-1, 1));
  const length = Math.hypot(...vector);
  return vector.map((value) => value / length);
}

/** Returns a noisy view of the vector of a thing. */
export function view(dimension: number, thing: number, shot: number, noise = 0.7): Float32Array {
  const offset = randomVector(dimension, thing, shot);
  return randomVector(dimension, thing).map((value, at) => value + noise * (offset[at] as number));
}

export function range(begin: number, end: number): number[] {
  return Array.from({ length: end - begin }, (_, at) => begin + at);
}

export function views(dimension: number, things: readonly number[], numShots: number): NewItem[] {
  return things.flatMap((thing) =>
    range(0, numShots).map((shot) => ({ vector: view(dimension, thing, shot), label: `thing ${thing}` })),
  );
}

/** Returns a PNG of 64 × 128 pixels that shows two things. */
export async function sideBySide(left: number, right: number): Promise<Buffer> {
  return sharp(await photo(left))
    .extend({ right: 64 })
    .composite([{ input: await photo(right), left: 64, top: 0 }])
    .png()
    .toBuffer();
}

/** Returns a PNG with the same pixels and a rating in its header, as a photo manager would write it. */
export function tagged(png: Uint8Array, rating = 5): Promise<Buffer> {
  return sharp(png)
    .withExif({ IFD0: { ImageDescription: `rating ${rating}` } })
    .png()
    .toBuffer();
}
