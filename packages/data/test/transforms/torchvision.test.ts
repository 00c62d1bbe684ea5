import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { fitPixels, type FitOptions, type Pixels } from '@circlet/pixels';
import sharp from 'sharp';
import { describe, expect, it } from 'vitest';
import { decodeCrop, decodeImage, decodePixels, resizeCrop } from '../../src/image/decode.ts';
import { keyedRandom, type RandomStream } from '../../src/random.ts';
import { adjustColors, type COLOR_ADJUSTMENTS, jitterColors } from '../../src/transforms/color-jitter.ts';
import { randomResizedCrop } from '../../src/transforms/random-resized-crop.ts';

type Pair = [number, number];
const golden = JSON.parse(readFileSync(new URL('../golden/torchvision-transforms.json', import.meta.url), 'utf8')) as {
  centerCrop: (FitOptions & { size: Pair; crop: Pair; digest: string })[];
  resizedCrop: { size: Pair; scale: Pair; ratio: Pair; draws: [number, number, number][]; digest: string }[];
  colors: { adjustment: (typeof COLOR_ADJUSTMENTS)[number]; factor: number; channels: 1 | 3; digest: string }[];
};

/** The formula of torchvision_transforms.py. */
function noise([height, width]: Pair, channels: 1 | 3 = 3): Pixels {
  const values = Uint8Array.from(
    { length: height * width * channels },
    (_, at) => Math.imul((at + 1) ** 2 % 1000003, 2654435761) >>> 24,
  );
  return { height, width, channels, values };
}

const digestOf = (values: Uint8Array): string => createHash('sha256').update(values).digest('hex').slice(0, 16);
const encoder = ({ values, ...raw }: Pixels) => sharp(values, { raw });
const shapeOf = ([height, width]: Pair) => ({ height, width, channels: 3 }) as const;

describe('resize, then centre crop', () => {
  it.each(golden.centerCrop)('equals torchvision: $size to $crop', async ({ size, crop, digest, ...options }) => {
    const file = await encoder(noise(size)).png().toBuffer();
    expect(digestOf(await decodeImage(file, shapeOf(crop), options))).toBe(digest);
    expect(digestOf(fitPixels(noise(size), shapeOf(crop), options).values)).toBe(digest);
  });

  it.each<Pair>([
    [301, 200],
    [64, 64],
    [56, 56],
  ])('gives exported models the pixels of libvips: %i×%i', async (...size) => {
    const options = { kernel: 'linear', fit: 'cover', cropFraction: 0.875 } as const;
    const file = await encoder(noise(size)).png().toBuffer();
    const expected = await sharp(file)
      .resize(64, 64, { kernel: 'linear' })
      .extract({ left: 4, top: 4, width: 56, height: 56 })
      .raw()
      .toBuffer();
    expect(digestOf(await decodeImage(file, shapeOf([56, 56]), options))).toBe(digestOf(expected));
    expect(digestOf(fitPixels(noise(size), shapeOf([56, 56]), options).values)).toBe(digestOf(expected));
  });
});

describe('random resized crop', () => {
  it.each(golden.resizedCrop)(
    "equals torchvision given torchvision's draws: $size",
    async ({ size, draws, digest, ...options }) => {
      const left = [...draws];
      const between = (low: number, high: number): number => {
        const [theirLow, theirHigh, value] = left.shift() ?? [NaN, NaN, NaN];
        expect([low, high]).toEqual([expect.closeTo(theirLow, 6), expect.closeTo(theirHigh, 6)]);
        return value;
      };
      const replay: RandomStream = { between, below: (end) => between(0, end), unit: () => between(0, 1) };
      const file = await encoder(noise(size)).png().toBuffer();
      const values = await decodeCrop(
        file,
        shapeOf([24, 20]),
        { kernel: 'pil-bilinear' },
        randomResizedCrop(options, replay),
      );
      expect(digestOf(values)).toBe(digest);
      expect(left).toEqual([]);
    },
  );

  it.each([1, 6])(
    'takes the same part of a large JPEG with EXIF orientation %i as a full decode does',
    async (orientation) => {
      const smooth = encoder(noise([9, 12])).resize(1200, 900);
      const file = await smooth
        .withMetadata({ orientation })
        .jpeg({ quality: 100, chromaSubsampling: '4:4:4' })
        .toBuffer();
      expect(file.length).toBeGreaterThan(2 ** 18);
      const [shape, pixels] = [shapeOf([96, 80]), await decodePixels(file)];
      for (let seed = 0; seed < 4; seed++) {
        const crop = () => randomResizedCrop({ scale: [0.08, 1], ratio: [0.75, 1.33] }, keyedRandom(seed));
        const [fast, full] = [await decodeCrop(file, shape, {}, crop()), await resizeCrop(pixels, shape, {}, crop())];
        const distance = fast.reduce((sum, value, at) => sum + Math.abs(value - (full[at] as number)), 0);
        expect(distance / full.length).toBeLessThan(5);
      }
    },
  );
});

describe('colour jitter', () => {
  it.each(golden.colors)(
    'equals torchvision: $adjustment by $factor in $channels channels',
    ({ adjustment, factor, channels, digest }) => {
      const { values } = noise([256, 256], channels);
      adjustColors(values, channels, adjustment, factor);
      expect(digestOf(values)).toBe(digest);
    },
  );

  it("draws from torchvision's ranges, in every order, and as often as the probability says", () => {
    const orders = new Set<string>();
    let numJittered = 0;
    for (let seed = 0; seed < 600; seed++) {
      const [random, ranges] = [keyedRandom(seed), [] as string[]];
      const between = (low: number, high: number): number => {
        ranges.push(`${low} ${high}`);
        return random.between(low, high);
      };
      const options = { brightness: 0.5, contrast: 1.5, saturation: 0.25, hue: 0.125, probability: 0.5 };
      jitterColors(noise([1, 1]).values, 3, options, { ...random, between });
      if (ranges.length === 0) continue;
      numJittered++;
      orders.add(ranges.join());
      expect(ranges.toSorted()).toEqual(['-0.125 0.125', '0 2.5', '0.5 1.5', '0.75 1.25']);
    }
    expect(orders.size).toBe(24);
    expect(Math.abs(numJittered - 300)).toBeLessThan(50);
  });
});
