import { loadSharp } from '../../image/sharp.ts';
import type { EmojiDrawing } from './catalogue.ts';
import { emojiImageBytes, emojiSide } from './sets.ts';

/** libuv's pool may run fewer at a time. */
const MAX_CONCURRENT_RENDERS = 8;

/**
 * Renders the drawings on white to [N, 32, 32, 3], which takes about 20 s on two cores.
 *
 * @param onProgress Receives the number of finished drawings after each one.
 */
export async function rasterise(
  drawings: readonly EmojiDrawing[],
  onProgress: (numDone: number) => void,
): Promise<Uint8Array> {
  const pixels = new Uint8Array(drawings.length * emojiImageBytes);
  let next = 0;
  let numDone = 0;
  const work = async (): Promise<void> => {
    while (next < drawings.length) {
      const index = next++;
      pixels.set(await draw(drawings[index] as EmojiDrawing), index * emojiImageBytes);
      onProgress(++numDone);
    }
  };
  await Promise.all(Array.from({ length: MAX_CONCURRENT_RENDERS }, work));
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
