import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type AugmentOptions, augmentImage, checkAugment, type PositionKey } from '../src/transforms/augment.ts';
import { warp } from '../src/transforms/warp.ts';

/** Each pixel's value encodes its original position. */
function numbered(height: number, width: number, channels: 1 | 3): Uint8Array {
  return Uint8Array.from({ length: height * width * channels }, (_, i) => (i % 250) + 1);
}

function augmented(
  original: Uint8Array,
  shape: { height: number; width: number; channels: 1 | 3 },
  options: AugmentOptions,
  position: PositionKey,
): Uint8Array {
  const values = original.slice();
  augmentImage(values, shape, options, position);
  return values;
}

/** Pads, then cuts out, pixel by pixel: the definition, without any shortcut. */
function naivePadCrop(
  original: Uint8Array,
  height: number,
  width: number,
  channels: number,
  pad: number,
  fill: number,
  top: number,
  left: number,
): Uint8Array {
  const at = (y: number, x: number, c: number): number =>
    y < 0 || x < 0 || y >= height || x >= width ? fill : (original[(y * width + x) * channels + c] as number);
  const out: number[] = [];
  for (let y = 0; y < height; y++)
    for (let x = 0; x < width; x++) for (let c = 0; c < channels; c++) out.push(at(y + top - pad, x + left - pad, c));
  return Uint8Array.from(out);
}

const shapes = fc.record({
  height: fc.integer({ min: 1, max: 9 }),
  width: fc.integer({ min: 1, max: 9 }),
  channels: fc.constantFrom(1 as const, 3 as const),
});
const positions: fc.Arbitrary<PositionKey> = fc.tuple(fc.nat(), fc.nat(99), fc.nat(), fc.nat(7), fc.nat(511));

describe('augmentImage', () => {
  it('pad and crop gives one of the (2p + 1)² crops of the padded image', async () => {
    await fc.assert(
      fc.property(shapes, positions, fc.nat(9), fc.nat(255), (shape, position, wanted, fill) => {
        const { height, width, channels } = shape;
        const pixels = Math.min(wanted, height, width);
        const original = numbered(height, width, channels);
        const result = augmented(original, shape, { padCrop: { pixels, fill } }, position);
        const offsets = Array.from({ length: 2 * pixels + 1 }, (_, i) => i);
        const crops = offsets.flatMap((top) =>
          offsets.map((left) => naivePadCrop(original, height, width, channels, pixels, fill, top, left)),
        );
        expect(crops.some((crop) => Buffer.from(crop).equals(result))).toBe(true);
      }),
    );
  });

  it('pad and crop of a Buffer, as decoders return it, gives the same as of a Uint8Array', () => {
    const shape = { height: 6, width: 5, channels: 3 } as const;
    const options = { padCrop: { pixels: 2, fill: 255 } };
    const values = Buffer.from(numbered(6, 5, 3));
    augmentImage(values, shape, options, [1, 0, 0, 0, 0]);
    expect([...values]).toEqual([...augmented(numbered(6, 5, 3), shape, options, [1, 0, 0, 0, 0])]);
  });

  it('pad and crop reaches every offset, about equally often', () => {
    const shape = { height: 7, width: 7, channels: 1 } as const;
    const original = numbered(7, 7, 1);
    const counts = new Map<string, number>();
    for (let step = 0; step < 2500; step++) {
      const result = augmented(original, shape, { padCrop: { pixels: 2 } }, [1, 0, step, 0, 0]).join();
      counts.set(result, (counts.get(result) ?? 0) + 1);
    }
    expect(counts.size).toBe(25);
    // 100 expected, standard deviation 9.8.
    for (const count of counts.values()) expect(count).toBeGreaterThan(50);
  });

  it('flip mirrors each row, pixel by pixel', async () => {
    await fc.assert(
      fc.property(shapes, positions, (shape, position) => {
        const { height, width, channels } = shape;
        const original = numbered(height, width, channels);
        const result = augmented(original, shape, { flip: 1 }, position);
        for (let y = 0; y < height; y++)
          for (let x = 0; x < width; x++)
            for (let c = 0; c < channels; c++)
              expect(result[(y * width + x) * channels + c]).toBe(original[(y * width + width - 1 - x) * channels + c]);
      }),
    );
  });

  it('warp rotates about the centre and scales over its full range, but no further', () => {
    const shape = { height: 81, width: 81, channels: 1 } as const;
    const original = new Uint8Array(81 * 81);
    // A dot of 5 × 5, 30 pixels to the right of the middle.
    for (let row = 38; row <= 42; row++) original.fill(200, row * 81 + 68, row * 81 + 73);
    const places = Array.from({ length: 400 }, (_, index) => {
      const values = augmented(original, shape, { warp: { degrees: 20, scale: 0.1, fill: 0 } }, [1, 0, 0, 0, index]);
      const [x, y] = [0, 1].map((axis) => {
        const total = values.reduce((sum, value) => sum + value, 0);
        const place = (p: number): number => (axis === 0 ? p % 81 : Math.floor(p / 81)) - 40;
        return values.reduce((sum, value, p) => sum + value * place(p), 0) / total;
      }) as [number, number];
      return { degrees: (Math.atan2(y, x) * 180) / Math.PI, size: Math.hypot(x, y) / 30 };
    });
    for (const [values, least, most] of [
      [places.map(({ degrees }) => degrees), -20, 20],
      [places.map(({ size }) => size), 0.9, 1.1],
    ] as const) {
      const slack = (most - least) / 20;
      expect(Math.min(...values)).toBeGreaterThan(least - slack);
      expect(Math.min(...values)).toBeLessThan(least + slack);
      expect(Math.max(...values)).toBeGreaterThan(most - slack);
      expect(Math.max(...values)).toBeLessThan(most + slack);
    }
  });

  it('warp fills from outside the image, and keeps pixel values in a quarter turn', () => {
    const [height, width, channels] = [3, 3, 3] as const;
    const image = { height, width, channels, values: numbered(3, 3, 3) };
    // x' = 2 − y, y' = x.
    const turned = warp(image, { a: 0, b: 1, tx: 2, ty: 0 }, image);
    const pixels = Array.from({ length: 9 }, (_, p) => image.values.subarray(3 * p, 3 * p + 3));
    expect([...turned.values]).toEqual([6, 3, 0, 7, 4, 1, 8, 5, 2].flatMap((p) => [...(pixels[p] as Uint8Array)]));
    const moved = warp(image, { a: 1, b: 0, tx: 2, ty: 0 }, image, 255);
    expect([...moved.values.subarray(0, 9)]).toEqual([255, 255, 255, 255, 255, 255, ...(pixels[0] as Uint8Array)]);
  });

  it('grey takes the luma in all channels and leaves grey images alone', () => {
    const shape = { height: 1, width: 2, channels: 3 } as const;
    const result = augmented(Uint8Array.of(255, 0, 0, 10, 20, 30), shape, { grey: 1 }, [0, 0, 0, 0, 0]);
    expect([...result]).toEqual([76, 76, 76, 18, 18, 18]);
    const single = numbered(3, 3, 1);
    expect(augmented(single, { height: 3, width: 3, channels: 1 }, { grey: 1 }, [0, 0, 0, 0, 0])).toEqual(single);
  });

  it('erase fills one rectangle of an allowed size and changes nothing else', () => {
    const shape = { height: 64, width: 32, channels: 3 } as const;
    const original = new Uint8Array(64 * 32 * 3).fill(1);
    for (let step = 0; step < 300; step++) {
      const result = augmented(original, shape, { erase: { share: 1, fill: [7, 8, 9] } }, [3, 0, step, 0, 0]);
      const erased: [number, number][] = [];
      for (let p = 0; p < 64 * 32; p++) {
        const pixel = [...result.subarray(3 * p, 3 * p + 3)].join();
        if (pixel !== '1,1,1' && pixel !== '7,8,9') expect.fail(`pixel ${p} is ${pixel} at step ${step}`);
        if (pixel === '7,8,9') erased.push([Math.floor(p / 32), p % 32]);
      }
      const ys = erased.map(([y]) => y);
      const xs = erased.map(([, x]) => x);
      const h = Math.max(...ys) - Math.min(...ys) + 1;
      const w = Math.max(...xs) - Math.min(...xs) + 1;
      expect(erased).toHaveLength(h * w);
      // Bounds of area and aspect, loosened by what rounding both sides to whole pixels can do.
      expect((h * w) / 2048, `step ${step}`).toBeGreaterThan(0.015);
      expect((h * w) / 2048, `step ${step}`).toBeLessThan(0.43);
    }
  });

  it('applies each augmentation with its probability', () => {
    const shape = { height: 2, width: 2, channels: 3 } as const;
    const original = numbered(2, 2, 3);
    for (const options of [{ flip: 0.3 }, { grey: 0.3 }] satisfies AugmentOptions[]) {
      let numChanged = 0;
      for (let index = 0; index < 2000; index++) {
        const result = augmented(original, shape, options, [5, 0, 0, 0, index]);
        if (!Buffer.from(result).equals(original)) numChanged++;
      }
      // 600 expected, standard deviation 20.5.
      expect(numChanged).toBeGreaterThan(520);
      expect(numChanged).toBeLessThan(680);
    }
  });

  it('decides on each augmentation independently of the others', () => {
    const [shape, original] = [{ height: 8, width: 8, channels: 3 } as const, numbered(8, 8, 3)];
    const all = [
      { flip: 0.5 },
      { grey: 0.5 },
      { erase: { share: 0.5 } },
      { colorJitter: { brightness: 9, probability: 0.5 } },
    ];
    const choices = Array.from({ length: 200 }, (_, index) =>
      all
        .map((options) => Buffer.from(augmented(original, shape, options, [5, 0, 0, 0, index])).equals(original))
        .join(),
    );
    expect(new Set(choices).size).toBe(2 ** all.length);
  });

  it('is a pure function of the position, and every part of the position matters', () => {
    const shape = { height: 32, width: 32, channels: 3 } as const;
    const options: AugmentOptions = { padCrop: { pixels: 8 }, flip: 0.5, grey: 0.3, erase: { share: 1 } };
    const original = numbered(32, 32, 3);
    const run = (position: PositionKey) => Buffer.from(augmented(original, shape, options, position)).toString('hex');
    const base = run([1, 2, 3, 4, 5]);
    expect(run([1, 2, 3, 4, 5])).toBe(base);
    const others = [
      run([9, 2, 3, 4, 5]),
      run([1, 9, 3, 4, 5]),
      run([1, 2, 9, 4, 5]),
      run([1, 2, 3, 9, 5]),
      run([1, 2, 3, 4, 9]),
    ];
    expect(new Set([base, ...others]).size).toBe(6);
  });

  it('gives each augmentation its own random stream, so that enabling one does not change the others', () => {
    const shape = { height: 8, width: 8, channels: 3 } as const;
    for (let index = 0; index < 50; index++) {
      const position: PositionKey = [1, 0, 0, 0, index];
      const original = numbered(8, 8, 3);
      const both = augmented(original, shape, { padCrop: { pixels: 2 }, flip: 0.5 }, position);
      const cropped = augmented(original, shape, { padCrop: { pixels: 2 } }, position);
      expect(both).toEqual(augmented(cropped, shape, { flip: 0.5 }, position));
    }
  });
});

describe('checkAugment', () => {
  it('lists all invalid options in one error', () => {
    const wrong: AugmentOptions = {
      warp: { degrees: 270, scale: 1, fill: 256 },
      flip: 1.5,
      grey: Number.NaN,
      padCrop: { pixels: 99, fill: -1 },
      erase: { share: 2, minArea: 0.5, maxArea: 0.4, minAspect: 0, fill: [1] },
    };
    let message = '';
    try {
      checkAugment(wrong, { height: 32, width: 32, channels: 3 });
    } catch (error) {
      message = (error as Error).message;
    }
    for (const part of [
      'warp.degrees',
      'warp.scale',
      'warp.fill',
      'flip',
      'grey',
      'pixels',
      'padCrop.fill',
      'erase.share',
      'minArea',
      'minAspect',
      'needs 3 values',
    ]) {
      expect(message).toContain(part);
    }
  });
});
