import * as fc from 'fast-check';
import sharp from 'sharp';
import { describe, expect, it } from 'vitest';
import { fitPixels } from '../src/index.ts';

const side = (most: number) => fc.integer({ min: 1, max: most });

/** libvips accumulates coordinates from the crop's first column, and restarts every 16 rows. These sizes are sensitive to that rounding. */
const ROUNDED = [
  { width: 18, height: 4, to: { width: 24, height: 12 }, fit: 'cover', kernel: 'linear', seed: 0 },
  { width: 421, height: 395, to: { width: 32, height: 32 }, fit: 'fill', kernel: 'linear', seed: 126 },
  { width: 417, height: 522, to: { width: 32, height: 32 }, fit: 'cover', kernel: 'lanczos3', seed: 35 },
] as const;

describe('fitPixels', () => {
  it.each([
    ['where every side is its own chance', 23, side(120), side(48)],
    ['where a box does most of the work', 11, fc.integer({ min: 300, max: 650 }), fc.constantFrom(20, 32, 33)],
  ] as const)('matches libvips bit for bit, %s', async (_, numRuns, given, wanted) => {
    const cases = fc.record({
      width: given,
      height: given,
      to: fc.record({ width: wanted, height: wanted }),
      fit: fc.constantFrom('fill' as const, 'cover' as const),
      kernel: fc.constantFrom('linear' as const, 'cubic' as const, 'lanczos3' as const),
      seed: fc.integer(),
    });
    await fc.assert(
      fc.property(cases, async ({ width, height, to, fit, kernel, seed }) => {
        const values = noise(width * height * 3, seed);
        const raw = { raw: { width, height, channels: 3 as const } };
        const theirs = await sharp(values, raw).resize(to.width, to.height, { fit, kernel }).raw().toBuffer();
        const ours = fitPixels({ width, height, channels: 3, values }, { ...to, channels: 3 }, { fit, kernel });
        expect(Buffer.compare(ours.values, theirs)).toBe(0);
      }),
      { numRuns, examples: ROUNDED.map((example): [typeof example] => [example]) },
    );
  });

  it('does not resize an image of the target size, and converts to grey last', () => {
    const image = { width: 2, height: 1, channels: 3, values: Uint8Array.of(255, 0, 0, 0, 0, 255) } as const;
    const options = { fit: 'fill', kernel: 'linear' } as const;
    expect(fitPixels(image, { width: 2, height: 1, channels: 3 }, options).values).toBe(image.values);
    expect([...fitPixels(image, { width: 2, height: 1, channels: 1 }, options).values]).toEqual([76, 29]);
  });
});

/** Fills an image with xorshift noise, so that every filter weight affects the result. */
function noise(length: number, seed: number): Uint8Array {
  let state = seed | 1;
  return Uint8Array.from({ length }, () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return state;
  });
}
