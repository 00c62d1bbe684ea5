import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import sharp from 'sharp';
import { afterAll, describe, expect, it } from 'vitest';
import { decodeImage, decodePixels } from '../src/image/decode.ts';
import { imageReader } from '../src/image/read-image.ts';
import { type ImageDataset, openDataset, prepareDataset } from '../src/index.ts';

interface Golden {
  readonly file: string;
  readonly height: number;
  readonly width: number;
  readonly rgb: string;
}

const { images } = JSON.parse(readFileSync(join(import.meta.dirname, 'golden/viewer.json'), 'utf8')) as {
  images: Record<string, Golden>;
};
const fileOf = (name: string): Buffer => Buffer.from(images[name]?.file ?? '', 'base64');

function largestDifference(values: Uint8Array, expected: Uint8Array): number {
  expect(values.length).toBe(expected.length);
  return Math.max(...Array.from(values, (value, at) => Math.abs(value - (expected[at] as number))));
}

describe('an image is decoded as PIL shows it', () => {
  it.each(Object.entries(images))('%s', async (name, { height, width, rgb }) => {
    const expected = Buffer.from(rgb, 'base64');
    expect(await decodePixels(fileOf(name))).toMatchObject({ height, width });
    for (const kernel of ['linear', 'pil-bilinear'] as const) {
      const values = await decodeImage(fileOf(name), { height, width, channels: 3 }, { kernel });
      expect(largestDifference(values, expected), kernel).toBeLessThanOrEqual(name.endsWith('.avif') ? 2 : 1);
    }
  });

  it.each(['fill', 'cover'] as const)('and is rotated before it is resized: %s', async (fit) => {
    const { height, width, rgb } = images['orientation.png'] as Golden;
    const upright = sharp(Buffer.from(rgb, 'base64'), { raw: { height, width, channels: 3 } });
    const shape = { height: 4, width: 5, channels: 3 } as const;
    const expected = await decodeImage(await upright.png().toBuffer(), shape, { fit });
    expect(largestDifference(await decodeImage(fileOf('orientation.png'), shape, { fit }), expected)).toBeLessThan(3);
  });
});

it('a CMYK image with a profile is converted by it', async () => {
  const color = { r: 200, g: 90, b: 60 };
  const plain = sharp({ create: { height: 8, width: 8, channels: 3, background: color } });
  const file = await plain.toColourspace('cmyk').withIccProfile('cmyk').jpeg().toBuffer();
  const errorOf = async (decoding: 'viewer' | 'reference'): Promise<number> =>
    largestDifference(
      (await decodePixels(file, decoding)).values.subarray(0, 3),
      Uint8Array.from(Object.values(color)),
    );
  expect(await errorOf('viewer')).toBeLessThan(await errorOf('reference'));
});

it('truncated BMP and HEIC images are refused', async () => {
  await expect(decodePixels(fileOf('rgb.bmp').subarray(0, 100))).rejects.toThrow(/BMP/);
  await expect(decodePixels(Buffer.from('\0\0\0\x18ftypheic\0\0\0\0mif1heic'))).rejects.toThrow(/HEIC/);
});

describe('the EXIF orientation', () => {
  const root = mkdtempSync(join(tmpdir(), 'circlet-viewer-'));
  afterAll(() => rmSync(root, { recursive: true }));

  function folderOf(paths: readonly string[], content = fileOf('orientation-3.jpg')): string {
    const folder = mkdtempSync(join(root, 'set-'));
    for (const path of paths) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), content);
    }
    return folder;
  }

  async function isApplied(dataset: ImageDataset): Promise<boolean> {
    using reader = imageReader({});
    const values = await reader.read(dataset.locate(0), { height: 6, width: 9, channels: 3 });
    return largestDifference(values, Buffer.from(images['orientation-3.jpg']?.rgb ?? '', 'base64')) <= 1;
  }

  async function prepared(dataset: ImageDataset): Promise<string> {
    const folder = mkdtempSync(join(root, 'prepared-'));
    await prepareDataset(dataset, { folder });
    return folder;
  }

  const market = ['bounding_box_train', 'bounding_box_test', 'query'].map((part) => `${part}/0001_c1s1_000001_00.jpg`);

  it.each([
    ['is applied in class folders', ['a/1.jpg'], 2, true],
    ['is ignored by reader version 1', ['a/1.jpg'], 1, false],
    ['is ignored in a published layout', market, 2, false],
  ] as const)('%s, and in a set prepared from them', async (_, paths, readerVersion, expected) => {
    const dataset = await openDataset(folderOf(paths), { readerVersion });
    expect(await isApplied(dataset)).toBe(expected);
    expect(await isApplied(await openDataset(await prepared(dataset)))).toBe(expected);
  });

  it('is ignored in a prepared set that records no decoding', async () => {
    const folder = await prepared(await openDataset(folderOf(['a/1.jpg'])));
    const path = join(folder, 'prepared.json');
    writeFileSync(path, JSON.stringify({ ...(JSON.parse(readFileSync(path, 'utf8')) as object), decoding: undefined }));
    expect(await isApplied(await openDataset(folder))).toBe(false);
  });

  it('and a BMP named .jpg stays corrupt for reader version 1, whose runs have replaced it', async () => {
    const dataset = await openDataset(folderOf(['a/1.jpg'], fileOf('rgb.bmp')), { readerVersion: 1 });
    await expect(isApplied(dataset)).rejects.toThrow(/expected a PNG/);
  });
});
