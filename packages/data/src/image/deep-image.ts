import type { Decoding } from '../core/image-dataset.ts';
import { MAX_FULL_SIZE_PIXELS } from '../limits.ts';
import { maybeReadDeepNetpbm } from './netpbm.ts';
import { assertPixelCount } from './read-file.ts';
import { halveIfHuge, headOf, openWithSharp, type Reduced, TIFF, withShortErrors } from './sharp-input.ts';
import type { DeepImage } from './value-range.ts';

/** A PNG's bit depth is the byte after its width and height. */
const PNG_OF_16_BITS = /^\x89PNG[^]{20}\x10/;
/** This is the value of white in each of libvips' grey and RGB colour spaces. */
const WHITE_BY_SPACE: Readonly<Record<string, number>> = {
  'b-w': 255,
  srgb: 255,
  grey16: 65_535,
  rgb16: 65_535,
  scrgb: 1,
};
/** These are values of the TIFF tags SampleFormat and PlanarConfiguration. */
const [IEEE_FLOAT, INTERLEAVED] = [3, 1];
/** sharp casts 16-bit grey to unsigned integers, so signed values are raised by this much on their way through it. */
const INT16_OFFSET = 2 ** 15;
const UNSUPPORTED = 'is not read; save it with one or three channels of 16-bit integers or 32-bit floats';

/**
 * Reads the values of a PNG, TIFF, PGM or PPM file of more than 8 bits. A huge PNG or TIFF may be halved.
 *
 * @returns null for any other file
 * @throws Error if the file is corrupt or unsupported
 */
export async function maybeReadDeepImage(bytes: Uint8Array, decoding: Decoding): Promise<Reduced<DeepImage> | null> {
  const head = headOf(bytes);
  if (!TIFF.test(head) && !PNG_OF_16_BITS.test(head)) return maybeReadDeepNetpbm(bytes);
  return await withShortErrors(bytes, () =>
    readWithSharp(bytes, decoding).catch((error: unknown) => {
      // libvips gives this message for values of more than 32 bits.
      if ((error as Error).message.includes('samples out of range')) return readFloat64Tiff(bytes);
      throw error;
    }),
  );
}

/** Decodes an image of more than 8 bits and keeps its values. Returns null for 8-bit images and other colour spaces. */
async function readWithSharp(bytes: Uint8Array, decoding: Decoding): Promise<Reduced<DeepImage> | null> {
  const image = openWithSharp(bytes, decoding);
  // `space` is the colour space, and `depth` is the C type of a value, such as uchar, ushort, short or float.
  const { space, depth, channels, bitsPerSample = 16 } = await image.metadata();
  const white = WHITE_BY_SPACE[space];
  if (depth === 'uchar' || white === undefined) return null;
  const is16BitSpace = space.endsWith('16'); // These are grey16 and rgb16.
  const isFloat = depth === 'float';
  const integers = depth.startsWith('u') ? 'integers' : 'signed integers';
  const type = `${bitsPerSample}-bit ${isFloat ? 'floats' : integers}`;
  // sharp casts the values of a 16-bit colour space to unsigned integers, which would destroy floats.
  if (channels > 4 || (isFloat && is16BitSpace)) throw new Error(`a TIFF of ${channels} × ${type} ${UNSUPPORTED}`);
  const offset = depth === 'short' && is16BitSpace ? INT16_OFFSET : 0;
  // Naming the file's own colour space keeps libvips from converting the values. Signed 16-bit values would still be
  // cast to unsigned ones, so they are shifted instead: `linear` adds `offset`, which is subtracted again below.
  if (offset === 0) image.pipelineColourspace(space);
  else image.linear(1, offset);
  const scaleIfHalved = await halveIfHuge(image, decoding);
  const raw = image.toColourspace(space).raw({ depth: depth === 'ushort' ? 'ushort' : 'float' });
  const { data, info } = await raw.toBuffer({ resolveWithObject: true });
  const [buffer, length] = [data.buffer as ArrayBuffer, info.height * info.width * info.channels];
  const values = new (depth === 'ushort' ? Uint16Array : Float32Array)(buffer, data.byteOffset, length);
  if (offset !== 0) values.forEach((value, index) => (values[index] = value - offset));
  const nominalRange = [0, white] as const;
  const { height, width } = info;
  return { height, width, channels: info.channels, values, type, isFloat, nominalRange, ...scaleIfHalved };
}

/** NumPy's default type is float64, which libvips does not read. */
async function readFloat64Tiff(bytes: Uint8Array): Promise<DeepImage> {
  const { decode } = await import('tiff');
  const [header] = decode(bytes, { pages: [0], ignoreImageData: true });
  if (header === undefined) throw new Error('a TIFF without an image');
  const { height, width, samplesPerPixel: channels, bitsPerSample, sampleFormat, planarConfiguration } = header;
  if (
    bitsPerSample !== 64 ||
    sampleFormat !== IEEE_FLOAT ||
    channels > 4 ||
    (channels > 1 && planarConfiguration !== INTERLEAVED)
  )
    throw new Error(`this layout of a TIFF of ${channels} × ${bitsPerSample} bits ${UNSUPPORTED}`);
  assertPixelCount({ height, width }, MAX_FULL_SIZE_PIXELS);
  const values = decode(bytes, { pages: [0] })[0]?.data as Float64Array;
  return { height, width, channels, values, type: '64-bit floats', isFloat: true, nominalRange: null };
}
