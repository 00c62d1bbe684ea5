import sharp from 'sharp';
import { describe, expect, it } from 'vitest';
import { pictureSheet, previewFile } from '../src/index.ts';

/** Each image has a single grey value. */
const greys = (values: readonly number[], size: number): Uint8Array =>
  Uint8Array.from(values.flatMap((value) => new Array<number>(size).fill(value)));

describe('pictureSheet', () => {
  it('puts each image in its tile', async () => {
    const shape = { height: 16, width: 16, channels: 3 } as const;
    const images = greys([40, 120, 200], 16 * 16 * 3);
    const { jpeg, tile } = await pictureSheet(images, shape, { pictures: [2, 0, 1, 2], columns: 2, mostPixels: 96 });
    expect(tile).toBe(16);
    const { data, info } = await sharp(jpeg).raw().toBuffer({ resolveWithObject: true });
    expect([info.width, info.height]).toEqual([32, 32]);
    const middle = (column: number, row: number): number => data[((row * 16 + 8) * 32 + column * 16 + 8) * 3] as number;
    const seen = [middle(0, 0), middle(1, 0), middle(0, 1), middle(1, 1)];
    [200, 40, 120, 200].forEach((value, index) => expect(Math.abs((seen[index] as number) - value)).toBeLessThan(4));
  });

  it('scales large images down, and centres tall ones on white', async () => {
    const shape = { height: 256, width: 128, channels: 3 } as const;
    const { jpeg, tile } = await pictureSheet(greys([0], 256 * 128 * 3), shape, {
      pictures: [0],
      columns: 1,
      mostPixels: 96,
    });
    expect(tile).toBe(96);
    const { data, info } = await sharp(jpeg).raw().toBuffer({ resolveWithObject: true });
    expect([info.width, info.height]).toEqual([96, 96]);
    const at = (x: number): number => data[(48 * 96 + x) * 3] as number;
    expect([at(5) > 250, at(48) < 5, at(90) > 250]).toEqual([true, true, true]);
  });
});

it.each([
  ['jpeg', 32],
  ['jpeg', 640],
  ['png', 32],
] as const)('the preview of a tall %s of width %i shows its top', async (format, width) => {
  const values = new Uint8Array(2 * width * width).fill(128).fill(0, 0, (width * width) / 4);
  const file = await sharp(values, { raw: { width, height: 2 * width, channels: 1 } })
    .toFormat(format)
    .toBuffer();
  const preview = await sharp(await previewFile(file))
    .greyscale()
    .raw()
    .toBuffer();
  const greyAt = (x: number, y: number): number => Math.round((preview[112 * y + x] as number) / 128);
  expect([greyAt(56, 4), greyAt(56, 100), greyAt(4, 56)]).toEqual([0, 1, 2]);
});
