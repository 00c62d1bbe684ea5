import { readFileSync } from 'node:fs';
import { toChannels } from '@circlet/pixels';
import sharp from 'sharp';
import { describe, expect, it } from 'vitest';
import { decodeCrop, decodeImage, decodePixels } from '../src/image/decode.ts';
import type { RangeOptions } from '../src/image/value-range.ts';
import { imageFile, openDataset, sampleValueRange } from '../src/index.ts';
import { cropRegion } from '../src/transforms/crop-region.ts';
import { tree } from './support/trees.ts';

type Cases = Record<string, { readonly file: string; readonly pixels: string; readonly width?: number }>;

const golden = readFileSync(new URL('golden/photo-formats.json', import.meta.url), 'utf8');
const { deep, heic } = JSON.parse(golden) as { deep: Cases; heic: Cases };
const bytesOf = (text = ''): Buffer => Buffer.from(text, 'base64');
const pgm = (...values: number[]): Buffer => Buffer.from(`P2 ${values.length} 1 65535 ${values.join(' ')}\n`);

function differences(actual: Uint8Array, expected: Uint8Array): { max: number; mean: number } {
  expect(actual.length).toBe(expected.length);
  const gaps = Array.from(actual, (value, index) => Math.abs(value - (expected[index] as number)));
  return { max: Math.max(...gaps), mean: gaps.reduce((sum, gap) => sum + gap) / gaps.length };
}

async function read(file: Buffer, { valueRange }: RangeOptions) {
  const notes: string[] = [];
  const pixels = await decodePixels(file, 'viewer', { valueRange, onRangeNote: (note) => notes.push(note) });
  return { rgb: toChannels(pixels, 3), grey: [...toChannels(pixels, 1)], notes };
}

describe('an image of more than 8 bits', () => {
  it.each(Object.entries(deep))('has the pixels of NumPy, and its range is stated: %s', async (_, { file, pixels }) => {
    const { rgb, notes } = await read(bytesOf(file), { valueRange: 'auto' });
    expect(differences(rgb, bytesOf(pixels)).max).toBe(0);
    expect(notes).toHaveLength(1);
  });

  it('is read in a given range, with a note only if it does not fit', async () => {
    const valueRange = [100, 1120] as const;
    expect(await read(pgm(100, 500, 1120), { valueRange })).toMatchObject({ grey: [0, 100, 255], notes: [] });
    expect(await read(pgm(0, 500, 4000), { valueRange })).toMatchObject({
      grey: [0, 100, 255],
      notes: [expect.stringContaining('100 to 1120')],
    });
  });

  it('is cropped to a file of its own in the given range', async () => {
    const table = 'path,label,xmin,ymin,xmax,ymax\n1.pgm,x,0,0,2,1\n';
    await using folder = await tree([], { '1.pgm': pgm(100, 500, 900), 't.csv': table });
    const dataset = await openDataset(`${folder.path}/t.csv`);
    const { bytes } = await imageFile(dataset.locate(0), { valueRange: [100, 1120] });
    expect((await read(Buffer.from(bytes), {})).grey).toEqual([0, 100]);
  });

  it('keeps all 16 bits for a model without a range, which still sees floats', async () => {
    const twelveBits = await read(bytesOf(deep['a PNG that uses 12 bits']?.file), {});
    expect([Math.max(...twelveBits.grey), twelveBits.notes]).toEqual([15, [expect.stringContaining('0 to 65535')]]);
    for (const name of ['floats up to 0.8', 'compressed 64-bit floats'])
      expect(differences((await read(bytesOf(deep[name]?.file), {})).rgb, bytesOf(deep[name]?.pixels)).max).toBe(0);
  });

  it.each([
    [[0, 4095], pgm(0, 900), pgm(50, 4000)],
    [[29_000, 30_500], pgm(29_000, 30_000), pgm(29_500, 30_500)],
    ['auto', bytesOf(deep['floats up to 0.8']?.file), pgm(0, 4000)],
    [undefined, Buffer.from('P2 1 1 255 7\n'), Buffer.from('damaged')],
  ])('gives its data set the range %j', async (valueRange, first, second) => {
    await using folder = await tree([], { 'a/1.pgm': first, 'b/1.pgm': second });
    expect((await sampleValueRange(await openDataset(folder.path)))?.valueRange).toEqual(valueRange);
  });
});

describe('a HEIC image', () => {
  it.each(Object.entries(heic))('has the pixels of pillow-heif: %s', async (_, { file, pixels, width }) => {
    const decoded = await decodePixels(bytesOf(file));
    expect(decoded.width).toBe(width);
    // The two builds of libheif interpolate the subsampled colours differently.
    expect(differences(decoded.values, bytesOf(pixels)).mean).toBeLessThan(1.5);
  });

  it('fails if it is truncated, and the next one is still read', async () => {
    const file = bytesOf(heic['upright']?.file);
    await expect(decodePixels(file.subarray(0, -40))).rejects.toThrow(/HEIC/);
    expect((await decodePixels(file)).width).toBe(16);
  });

  it('is listed in folders and tables, except for runs of an older reader version', async () => {
    await using folder = await tree(['a/1.HEIC', 'a/2.jpg'], { 't.csv': 'path,label\na/1.HEIC,x\na/2.jpg,x' });
    for (const source of [folder.path, `${folder.path}/t.csv`]) {
      expect((await openDataset(source)).items).toHaveLength(2);
      expect((await openDataset(source, { readerVersion: 2 })).items).toHaveLength(1);
    }
  });
});

describe('a large JPEG', () => {
  const shape = { height: 24, width: 24, channels: 3 } as const;
  const enlarged = (width: number, height: number) =>
    sharp(bytesOf(heic['upright']?.pixels), { raw: { width: 16, height: 10, channels: 3 } }).resize(width, height, {
      fit: 'fill',
      kernel: 'nearest',
    });

  it.each([1, 6])('is shrunk on load to nearly the pixels of a full decoding (orientation %i)', async (orientation) => {
    const file = await enlarged(1280, 800).blur(8).withMetadata({ orientation }).jpeg({ quality: 95 }).toBuffer();
    const exact = { kernel: 'pil-bicubic', fit: 'cover', cropFraction: 0.875 } as const;
    const crop = () => [160, 80, 640, 560] as const;
    const decodings = (shrinkOnLoad: boolean) => [
      decodeImage(file, shape, { ...exact, shrinkOnLoad }),
      decodeCrop(file, shape, { ...exact, shrinkOnLoad }, crop),
    ];
    const [full, fast] = [await Promise.all(decodings(false)), await Promise.all(decodings(true))];
    for (const [index, pixels] of fast.entries()) {
      const { mean } = differences(pixels, full[index] as Uint8Array);
      expect(mean).toBeGreaterThan(0);
      expect(mean).toBeLessThan(3);
    }
  });

  it.each([1, 3, 6, 8])(
    'has the bits of libvips, which shrinks it before it turns it (orientation %i)',
    async (orientation) => {
      const file = await enlarged(1283, 797).withMetadata({ orientation }).jpeg().toBuffer();
      const expected = sharp(file).autoOrient().resize(24, 24, { fit: 'fill', kernel: 'cubic' });
      const pixels = await decodeImage(file, shape, { kernel: 'pil-bicubic', fit: 'fill', shrinkOnLoad: true });
      expect(differences(pixels, await expected.raw().toBuffer()).max).toBe(0);
    },
  );

  it('is halved beyond 67 megapixels, and a box still selects the same region', async () => {
    const file = await enlarged(10_400, 6500).jpeg({ optimiseCoding: false }).toBuffer();
    const pixels = await decodePixels(file);
    expect([pixels.width, pixels.height]).toEqual([5200, 3250]);
    // This box lies inside the block that pixel 15 of row 9 was enlarged to.
    const { values } = cropRegion(pixels, { box: [10_000, 6200, 10_002, 6202] });
    expect(differences(values, bytesOf(heic['upright']?.pixels).subarray(-3)).max).toBeLessThanOrEqual(3);
  });
});
