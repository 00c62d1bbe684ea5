// This file chooses the decoder for an image file. The default is the library sharp, which wraps libvips. A `maybe…`
// function returns null for a file that it does not handle. `Reduced` pixels have a `scale` if a huge image was halved.
// The `decoding` mode is `viewer` (like a photo viewer), `reference` (like benchmarks) or `version-1` (for old runs).
import type { Pixels } from '@circlet/pixels';
import type { Sharp } from 'sharp';
import type { ImageShape } from '../contract.ts';
import type { Decoding } from '../core/image-dataset.ts';
import { maybeDecodeBmp } from './bmp.ts';
import { maybeReadDeepImage } from './deep-image.ts';
import { decodeHeic } from './heic.ts';
import { maybeDecodeNetpbm } from './netpbm.ts';
import { halveIfHuge, headOf, isHeic, openWithSharp, type Reduced, TIFF, withShortErrors } from './sharp-input.ts';
import { maybeDecodeSmallJpeg, maybeJpegTraits } from './small-jpeg.ts';
import { maybeDecodeSmallPng } from './small-png.ts';
import { rangeFor, type RangeOptions, toEightBits } from './value-range.ts';

/** Decodes an ordinary file. Callers try `maybeDecodeSpecialFormat` first, and come here if that returns null. */
export async function decodeUsualFormat(bytes: Uint8Array, decoding: Decoding): Promise<Reduced<Pixels>> {
  return (
    (await maybeDecodeUprightJpeg(bytes, decoding)) ??
    (await withShortErrors(bytes, () => toPixelsHalvedIfHuge(openOnWhite(bytes, decoding), decoding)))
  );
}

/** Decodes the files whose pixels do not come out of sharp's usual pipeline. */
export async function maybeDecodeSpecialFormat(
  bytes: Uint8Array,
  decoding: Decoding,
  options: RangeOptions,
): Promise<Reduced<Pixels> | null> {
  // A deep image has more than 8 bits. Without a range of values to map to 8 bits, it is decoded like any other.
  const deep = await maybeReadDeepImage(bytes, decoding);
  const range = deep && rangeFor(deep, options);
  if (deep !== null && range !== null) return { ...toEightBits(deep, range), scale: deep.scale };
  if (isHeic(bytes)) return decodeHeic(bytes);
  const pixels = maybeDecodeNetpbm(bytes) ?? maybeDecodeSmallPng(bytes);
  if (pixels !== null || decoding === 'version-1') return pixels;
  return maybeDecodeBmp(bytes) ?? (await withShortErrors(bytes, () => maybeDecodeCmyk(bytes, decoding)));
}

/** The fast decoders know nothing of orientations, so they leave such files to sharp. */
export function mustBeTurned(bytes: Uint8Array, decoding: Decoding): boolean {
  return decoding === 'viewer' && maybeJpegTraits(bytes)?.mayBeTurned === true;
}

export async function maybeDecodeUprightJpeg(
  bytes: Uint8Array,
  decoding: Decoding,
  size?: Pick<ImageShape, 'height' | 'width'>,
): Promise<Pixels | null> {
  return mustBeTurned(bytes, decoding) ? null : await maybeDecodeSmallJpeg(bytes, size);
}

/**
 * libvips converts CMYK by a generic print profile. PIL multiplies the inks instead, and so do browsers if the file has no profile.
 * A viewer uses the file's own profile where there is one.
 */
async function maybeDecodeCmyk(bytes: Uint8Array, decoding: Decoding): Promise<Reduced<Pixels> | null> {
  if (maybeJpegTraits(bytes)?.isCmyk !== true && !TIFF.test(headOf(bytes))) return null;
  const { space, channels, depth, hasProfile } = await openWithSharp(bytes, decoding).metadata();
  if (space !== 'cmyk' || channels !== 4 || depth !== 'uchar') return null;
  if (hasProfile && decoding === 'viewer')
    return await toPixelsHalvedIfHuge(openWithSharp(bytes, decoding, /* ignoreIcc */ false), decoding);
  const inks = openWithSharp(bytes, decoding).pipelineColourspace('cmyk').toColourspace('cmyk');
  const reduction = await halveIfHuge(inks, decoding);
  const { data, info } = await inks.raw().toBuffer({ resolveWithObject: true });
  // RGB [pixels, 3] overwrites CMYK [pixels, 4] in place. R = (255 − C) · (255 − K) / 255, and likewise G and B.
  const values = data.subarray(0, info.height * info.width * 3);
  for (let index = 0; index < values.length; index++) {
    const cmykOffset = 4 * Math.floor(index / 3);
    values[index] = Math.round(
      ((255 - (data[cmykOffset + (index % 3)] as number)) * (255 - (data[cmykOffset + 3] as number))) / 255,
    );
  }
  return { height: info.height, width: info.width, channels: 3, values, ...reduction };
}

export function openOnWhite(bytes: Uint8Array, decoding: Decoding): Sharp {
  return openWithSharp(bytes, decoding).flatten({ background: '#ffffff' });
}

async function toPixelsHalvedIfHuge(image: Sharp, decoding: Decoding): Promise<Reduced<Pixels>> {
  const reduction = await halveIfHuge(image, decoding);
  return { ...(await toPixels(image)), ...reduction };
}

export async function toPixels(image: Sharp): Promise<Pixels> {
  const raw = image.toColourspace('srgb').raw({ depth: 'uchar' });
  const { data, info } = await raw.toBuffer({ resolveWithObject: true });
  const { height, width, channels } = info;
  if (channels !== 3 || data.length !== height * width * 3) {
    throw new Error(`decoded to ${height}×${width}×${channels}, expected three channels`);
  }
  return { height, width, channels: 3, values: data };
}
