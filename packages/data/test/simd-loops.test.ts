import { fitPixels as fitInPlainJs, type Pixels } from '@circlet/pixels';
import * as fc from 'fast-check';
import sharp from 'sharp';
import { describe, expect, it } from 'vitest';
import { decodeCrop, decodeImage } from '../src/image/decode.ts';
import { fitPixels } from '../src/image/resize.ts';
import { maybeDecodeInWorkspace, maybeJpegTraits } from '../src/image/small-jpeg.ts';

/** Much of the noise is black or white, so that kernels with negative weights overshoot. */
function noise(height: number, width: number, channels: 1 | 3 = 3): Pixels {
  const values = Uint8ClampedArray.from(
    { length: height * width * channels },
    (_, i) => (Math.imul(i * i, 2_654_435_761) >>> 23) - 128,
  );
  return { height, width, channels, values: new Uint8Array(values.buffer) };
}

const open = ({ values, ...raw }: Pixels) => sharp(values, { raw });
const side = (max: number) => fc.integer({ min: 1, max });

describe('resizing with SIMD', () => {
  it('gives the bits of the loops in plain JavaScript, in an array that stays as it is', async () => {
    const cases = fc.record({
      from: fc.tuple(side(90), side(90)),
      to: fc.record({ height: side(45), width: side(45) }),
      channels: fc.constantFrom(1 as const, 3 as const),
      fit: fc.constantFrom('fill' as const, 'cover' as const),
      kernel: fc.constantFrom(...(['linear', 'lanczos3', 'pil-bilinear', 'pil-bicubic', 'pil-lanczos'] as const)),
    });
    await fc.assert(
      fc.property(cases, async ({ from: [height, width], to, channels, ...options }) => {
        const [image, shape] = [noise(height, width, channels), { ...to, channels }];
        const values = await fitPixels(image, shape, options);
        await fitPixels(noise(9, 9), shape, options);
        expect(Buffer.compare(values, fitInPlainJs(image, shape, options).values)).toBe(0);
      }),
      { numRuns: 150 },
    );
  });
});

describe('JPEGs of the size of a web photo', () => {
  const shape = { height: 56, width: 56, channels: 3 } as const;

  // sharp decodes at a reduced scale from a factor of 3 on.
  it.each([30, 94, 167, 168, 230])('are resized to the bits of sharp if they are %i pixels high', async (height) => {
    const file = await open(noise(height, 250)).jpeg().toBuffer();
    for (const fit of ['fill', 'cover'] as const) {
      const bySharp = await sharp(file).resize(56, 56, { fit, kernel: 'linear' }).raw().toBuffer();
      expect(Buffer.compare(await decodeImage(file, shape, { fit }), bySharp)).toBe(0);
    }
  });

  it.each(['4:2:0', '4:4:4'])('are cropped to the bits of sharp with the subsampling %s', async (chromaSubsampling) => {
    const file = await open(noise(99, 131)).jpeg({ chromaSubsampling }).toBuffer();
    const boxes = fc.record({ left: fc.nat(66), top: fc.nat(49), width: side(65), height: side(50) });
    await fc.assert(
      fc.property(boxes, async (box) => {
        const { left, top, width, height } = box;
        const part = await sharp(file).extract(box).raw().toBuffer();
        const bySharp = await open({ height, width, channels: 3, values: part })
          .resize(56, 56, { fit: 'fill', kernel: 'linear' })
          .raw()
          .toBuffer();
        expect(
          Buffer.compare(await decodeCrop(file, shape, {}, () => [left, top, left + width, top + height]), bySharp),
        ).toBe(0);
      }),
      { numRuns: 15, examples: [[{ left: 32, top: 17, width: 32, height: 15 }]] },
    );
  });

  it('are corrupt if they end early, even where the crop lies before the end', async () => {
    const file = await open(noise(200, 200)).jpeg().toBuffer();
    await expect(decodeCrop(file.subarray(0, -2000), shape, {}, () => [0, 0, 50, 50])).rejects.toThrow('premature end');
  });

  it.skipIf(process.platform !== 'linux')('are decoded by the native library that npm has installed', async () => {
    const file = await open(noise(375, 500)).jpeg().toBuffer();
    expect(
      maybeDecodeInWorkspace(
        file,
        () => true,
        () => [100, 50, 300, 200],
      ),
    ).toMatchObject({ height: 150, width: 200 });
  });

  it('are left to sharp only if their EXIF data may turn them', async () => {
    const turned = (orientation: number) => open(noise(8, 8)).withMetadata({ orientation }).jpeg().toBuffer();
    const [upright, sideways] = [await turned(1), await turned(6)];
    const damaged = Buffer.from(upright);
    damaged.writeUInt32LE(0xffffff, damaged.indexOf('Exif') + 10);
    expect([upright, sideways, damaged].map((file) => maybeJpegTraits(file)?.mayBeTurned)).toEqual([false, true, true]);
  });
});
