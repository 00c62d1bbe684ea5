import sharp, { type Sharp } from 'sharp';
import { describe, expect, it } from 'vitest';
import { decodeImage, decodePixels } from '../src/image/decode.ts';
import { maybeDecodeInWasm, maybeDecodeSandboxed, maybeDecodeSmallJpeg } from '../src/image/small-jpeg.ts';
import { maybeOpenTurboJpeg } from '../src/image/turbojpeg.ts';

/** Noise in every channel reveals any difference in how decoders treat colours or edges. */
function noise(height: number, width: number): Sharp {
  const values = Uint8Array.from({ length: height * width * 3 }, (_, i) => (i * 2_654_435_761) >>> 24);
  return sharp(values, { raw: { height, width, channels: 3 } });
}

const bySharp = async (file: Buffer) => await sharp(file).toColourspace('srgb').raw().toBuffer();

/** `file` with its bytes at a marker replaced. */
function patched(file: Buffer, marker: number, offset: number, value: number): Buffer {
  const copy = Buffer.from(file);
  copy[copy.indexOf(Buffer.of(0xff, marker)) + offset] = value;
  return copy;
}

it('decodes a webcam photo in the sandbox to the usual pixels, and leaves turned and damaged ones to a decoder', async () => {
  const file = await noise(480, 640).jpeg({ quality: 30 }).toBuffer();
  const [sandboxed, usual] = [await maybeDecodeSandboxed(file), await decodePixels(file)];
  expect(Buffer.compare(sandboxed?.values ?? Buffer.of(), usual.values)).toBe(0);
  const turned = await noise(8, 16).withMetadata({ orientation: 6 }).jpeg().toBuffer();
  for (const other of [turned, file.subarray(0, 2000)]) expect(await maybeDecodeSandboxed(other)).toBeNull();
});

describe('maybeDecodeSmallJpeg', () => {
  it.each([
    [112, 112],
    [33, 17],
    [1, 1],
    [256, 128],
  ])('decodes %i×%i to the same bits as sharp', async (height, width) => {
    for (const chromaSubsampling of ['4:4:4', '4:2:0']) {
      for (const quality of [30, 100]) {
        const file = await noise(height, width).jpeg({ chromaSubsampling, quality }).toBuffer();
        const pixels = await maybeDecodeSmallJpeg(file);
        expect(pixels, `${chromaSubsampling}, quality ${quality}`).toMatchObject({ height, width, channels: 3 });
        expect(Buffer.compare(Buffer.from(pixels?.values ?? []), await bySharp(file))).toBe(0);
        expect(await maybeDecodeInWasm(file, { height, width, channels: 3 })).toEqual(pixels);
      }
    }
    const grey = await noise(height, width).toColourspace('b-w').jpeg().toBuffer();
    expect(Buffer.compare(Buffer.from((await maybeDecodeSmallJpeg(grey))?.values ?? []), await bySharp(grey))).toBe(0);
    expect(await maybeDecodeInWasm(grey, { height, width, channels: 1 })).toEqual(await maybeDecodeSmallJpeg(grey));
  });

  it('does not decode a file without tables with those of the file before it', async () => {
    const file = await noise(16, 16).jpeg().toBuffer();
    expect(await maybeDecodeSmallJpeg(file)).not.toBeNull();
    // This turns the first quantisation table into a comment.
    expect(await maybeDecodeSmallJpeg(patched(file, 0xdb, 1, 0xfe))).toBeNull();
    expect(await maybeDecodeSmallJpeg(patched(file, 0xc0, 6, 0))).toBeNull();
  });

  it('does without a native library that is missing', () => {
    expect(maybeOpenTurboJpeg('libno-such-jpeg.so.0')).toBeNull();
  });

  it('ignores the EXIF orientation, which is left to sharp', async () => {
    const plain = await noise(8, 16).jpeg().toBuffer();
    // APP1 of 34 bytes; in little endian a directory at 8 with one entry: tag 0x112, one short, 6 for a quarter turn.
    const turned = Buffer.from(
      'ffe10022457869660000' + '49492a0008000000' + '0100' + '120103000100000006000000' + '00000000',
      'hex',
    );
    const file = Buffer.concat([plain.subarray(0, 2), turned, plain.subarray(2)]);
    expect((await sharp(file).metadata()).orientation).toBe(6);
    expect(await maybeDecodeSmallJpeg(file)).toMatchObject({ height: 8, width: 16 });
  });

  it('leaves everything else to sharp', async () => {
    const file = await noise(16, 16).jpeg().toBuffer();
    const left = {
      'a progressive file': await noise(16, 16).jpeg({ progressive: true }).toBuffer(),
      CMYK: await noise(16, 16).toColourspace('cmyk').jpeg().toBuffer(),
      'more pixels': await noise(1025, 2048).jpeg({ quality: 1 }).toBuffer(),
      'a file with much beside the image': Buffer.concat([file, Buffer.alloc(2 ** 21)]),
      'arithmetic coding': patched(file, 0xc0, 1, 0xc9),
      'half a file': file.subarray(0, file.length / 2),
      'a header alone': file.subarray(0, 100),
      PNG: await noise(16, 16).png().toBuffer(),
      nothing: Buffer.alloc(0),
    };
    for (const [name, bytes] of Object.entries(left)) expect(await maybeDecodeSmallJpeg(bytes), name).toBeNull();
    expect(await maybeDecodeSmallJpeg(file, { height: 16, width: 8 })).toBeNull();
    expect(await maybeDecodeSmallJpeg(file, { height: 16, width: 16 })).not.toBeNull();
  });

  it('reports a damaged file with sharp’s error', async () => {
    const file = await noise(16, 16).jpeg().toBuffer();
    const shape = { height: 16, width: 16, channels: 3 } as const;
    await expect(decodeImage(file.subarray(0, file.length / 2), shape, {})).rejects.toThrow(
      'VipsJpeg: premature end of JPEG image',
    );
  });

  it('keeps decoding after more failures than one WebAssembly instance survives', async () => {
    const file = await noise(8, 8).jpeg().toBuffer();
    const half = file.subarray(0, -8);
    const frame = { height: 8, width: 8, channels: 3 } as const;
    for (let i = 0; i < 4_500; i++) expect(await maybeDecodeInWasm(half, frame)).toBeNull();
    expect(await maybeDecodeInWasm(file, frame)).not.toBeNull();
  });
});
