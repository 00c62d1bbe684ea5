import { crc32, deflateSync } from 'node:zlib';
import * as fc from 'fast-check';
import sharp from 'sharp';
import { describe, expect, it } from 'vitest';
import { decodeImage } from '../src/image/decode.ts';
import { maybeDecodeSmallPng } from '../src/image/small-png.ts';

const chunk = (type: string, data: Buffer): Buffer => {
  const body = Buffer.concat([Buffer.from(type, 'latin1'), data]);
  const [length, checksum] = [Buffer.alloc(4), Buffer.alloc(4)];
  length.writeUInt32BE(data.length);
  checksum.writeUInt32BE(crc32(body));
  return Buffer.concat([length, body, checksum]);
};

interface Layout {
  readonly height: number;
  readonly width: number;
  readonly depth: number;
  /** 0: grey, 2: RGB. */
  readonly colours: number;
}

/** Encodes noise, and cycles through all five PNG filters row by row. */
function png(layout: Layout, more: readonly Buffer[] = [], numLines = layout.height): Buffer {
  const { height, width, depth, colours } = layout;
  const header = Buffer.alloc(13);
  header.writeUInt32BE(width);
  header.writeUInt32BE(height, 4);
  header.set([depth, colours], 8);
  const lineBytes = Math.ceil((width * (colours === 2 ? 3 : 1) * depth) / 8);
  const line = (row: number): number[] => [
    row % 5,
    ...Array.from({ length: lineBytes }, (_, at) => Math.imul(row * lineBytes + at + 1, 0x9e3779b1) >>> 24),
  ];
  const lines = Buffer.from(Array.from({ length: numLines }, (_, row) => line(row)).flat());
  const signature = Buffer.from('89504e470d0a1a0a', 'hex');
  const chunks = [chunk('IHDR', header), ...more, chunk('IDAT', deflateSync(lines)), chunk('IEND', Buffer.alloc(0))];
  return Buffer.concat([signature, ...chunks]);
}

const grey = { height: 20, width: 13, depth: 8, colours: 0 };

/** Decodes with sharp, to the same number of channels. */
async function bySharp(file: Buffer, channels: number): Promise<Buffer> {
  const { data, info } = await sharp(file, { failOn: 'error' })
    .toColourspace('srgb')
    .raw({ depth: 'uchar' })
    .toBuffer({ resolveWithObject: true });
  return channels === 3 ? data : Buffer.from(data.filter((_, at) => at % info.channels === 0));
}

describe('maybeDecodeSmallPng', () => {
  it.each([
    [1, 0],
    [2, 0],
    [4, 0],
    [8, 0],
    [8, 2],
  ])('decodes bit depth %i and colour type %i to the same bits as sharp', async (depth, colours) => {
    for (const [height, width] of [
      [105, 105],
      [1, 1],
      [7, 31],
    ] as const) {
      const file = png({ height, width, depth, colours });
      const pixels = maybeDecodeSmallPng(file);
      expect(pixels).toMatchObject({ height, width, channels: colours === 2 ? 3 : 1 });
      expect(Buffer.from(pixels?.values ?? [])).toEqual(await bySharp(file, colours === 2 ? 3 : 1));
    }
  });

  it('ignores gamma, chromaticity, time and text chunks, as sharp does', async () => {
    const chromaticities = [31_270, 32_900, 64_000, 33_000, 30_000, 60_000, 15_000, 6_000];
    const words = (values: readonly number[]): Buffer =>
      Buffer.concat(values.map((value) => Buffer.from(value.toString(16).padStart(8, '0'), 'hex')));
    const file = png(grey, [
      chunk('gAMA', words([100_000])),
      chunk('cHRM', words(chromaticities)),
      chunk('pHYs', Buffer.alloc(9, 1)),
      chunk('tIME', Buffer.from([7, 208, 1, 1, 0, 0, 0])),
      chunk('tEXt', Buffer.from('Title\0a')),
    ]);
    expect(Buffer.from(maybeDecodeSmallPng(file)?.values ?? [])).toEqual(await bySharp(file, 1));
  });

  it('ignores a colour profile', async () => {
    const noise = sharp(Buffer.alloc(300, 77), { raw: { height: 10, width: 10, channels: 3 } });
    const file = await noise.withIccProfile('p3').png().toBuffer();
    const values = await sharp(file, { ignoreIcc: true }).raw().toBuffer();
    expect(Buffer.from(maybeDecodeSmallPng(file)?.values ?? [])).toEqual(values);
  });

  it('leaves everything else to sharp', async () => {
    const noise = sharp(Buffer.alloc(300, 77), { raw: { height: 10, width: 10, channels: 3 } });
    const file = png(grey);
    const left = {
      'a palette': await noise.clone().png({ palette: true }).toBuffer(),
      transparency: await noise.clone().ensureAlpha(0.5).png().toBuffer(),
      'a colour that is transparent': png(grey, [chunk('tRNS', Buffer.from([0, 7]))]),
      '16 bits a value': png({ ...grey, depth: 16 }),
      interlacing: await noise.clone().png({ progressive: true }).toBuffer(),
      'more pixels': png({ ...grey, height: 201, width: 200 }),
      'a file with much beside the image': png(grey, [chunk('tEXt', Buffer.alloc(2 ** 16))]),
      'half a file': file.subarray(0, file.length / 2),
      'a header alone': file.subarray(0, 33),
      'fewer lines than promised': png(grey, [], 9),
      JPEG: await noise.clone().jpeg().toBuffer(),
      nothing: Buffer.alloc(0),
    };
    for (const [name, bytes] of Object.entries(left)) expect(maybeDecodeSmallPng(bytes), name).toBeNull();
  });

  it('never accepts a damaged file that sharp rejects or decodes differently', async () => {
    const file = png(grey);
    await fc.assert(
      fc.property(fc.nat(file.length - 1), fc.integer({ min: 1, max: 255 }), async (at, change) => {
        const damaged = Buffer.from(file);
        damaged[at] = (damaged[at] as number) ^ change;
        const pixels = maybeDecodeSmallPng(damaged);
        if (pixels !== null) expect(Buffer.from(pixels.values)).toEqual(await bySharp(damaged, pixels.channels));
      }),
      { numRuns: 300 },
    );
  });

  it('is resized as sharp resizes', async () => {
    const file = png({ height: 105, width: 105, depth: 1, colours: 0 });
    const whole = await sharp(file)
      .resize(32, 32, { fit: 'fill', kernel: 'linear' })
      .toColourspace('srgb')
      .raw()
      .toBuffer();
    const decoded = await decodeImage(file, { height: 32, width: 32, channels: 3 }, {});
    expect(Buffer.from(decoded)).toEqual(whole);
  });
});
