import { createRequire } from 'node:module';
import { type Pixels, toChannels } from '@circlet/pixels';
import type { ChooseCrop } from '../transforms/random-resized-crop.ts';
import { ownValues } from './simd-loops.ts';
import { maybeOpenTurboJpeg, type NativeJpegDecoder } from './turbojpeg.ts';

/**
 * Small images are decoded without sharp, which spends 1 ms before its first pixel. That blocks the thread, for about
 * 10 ms at the native library's limit. WebAssembly takes half of libvips' CPU time at its limit, and the same at 512×512.
 */
const [MAX_NATIVE_PIXELS, MAX_WASM_PIXELS] = [2 ** 21, 2 ** 16];

/** These limit the time that tables and scans can take. A 256×256 image has 150 kB at quality 100. */
const [MAX_NATIVE_BYTES, MAX_WASM_BYTES] = [2 ** 21, 2 ** 18];

/** Each error leaks stack in the WebAssembly module, which runs out after about 4,000. The module is reloaded after this many. */
const MAX_FAILURES = 256;

/** This describes libjpeg-turbo's WebAssembly build, which publishes no types. */
interface JpegModule {
  readonly JPEGDecoder: new () => {
    /** Allocates memory in the module for the encoded file. */
    getEncodedBuffer(numBytes: number): Uint8Array;
    /** @throws a number on any error or warning of libjpeg */
    decode(): void;
    /** Returns a copy of the pixels, which are grey for a grey file and RGB otherwise. */
    getDecodedBuffer(): Uint8ClampedArray;
  };
}

type Size = Pick<Pixels, 'height' | 'width'>;
/** This is what a JPEG's frame header states. A baseline JPEG is the usual kind, which is not progressive. */
type Frame = Size & Pick<Pixels, 'channels'>;

interface Decoder {
  readonly jpeg: InstanceType<JpegModule['JPEGDecoder']>;
  numFailures: number;
}

/** The module is loaded once, for the first JPEG. */
let decoder: Promise<Decoder> | null = null;
/** The native library is undefined until it has been sought, and null if it is missing. */
let native: NativeJpegDecoder | null | undefined;

/**
 * Decodes a small baseline JPEG faster than sharp, and to the same bits, since both use libjpeg-turbo.
 *
 * @param size If it is given, images of any other size return null.
 * @returns RGB pixels, or null for any other or damaged file. sharp then decodes it or reports the fault.
 */
export async function maybeDecodeSmallJpeg(bytes: Uint8Array, size?: Size): Promise<Pixels | null> {
  const isWanted = (frame: Size): boolean =>
    size === undefined || (size.height === frame.height && size.width === frame.width);
  const pixels = maybeDecodeInWorkspace(bytes, isWanted);
  if (pixels !== null) return { ...pixels, values: ownValues(pixels.values) };
  const frame = native === null ? maybeBaselineFrame(bytes, MAX_WASM_BYTES) : null;
  if (frame === null || frame.height * frame.width > MAX_WASM_PIXELS || !isWanted(frame)) return null;
  return await maybeDecodeInWasm(bytes, frame);
}

/**
 * Works like {@link maybeDecodeSmallJpeg} with only the native library, and leaves the pixels in the workspace. Resize them
 * before the next `await`.
 *
 * @param chooseCrop Picks the part to decode. Default: all.
 */
export function maybeDecodeInWorkspace(
  bytes: Uint8Array,
  isWanted: (size: Size) => boolean,
  chooseCrop?: ChooseCrop,
): Pixels | null {
  const frame = maybeBaselineFrame(bytes, MAX_NATIVE_BYTES);
  if (frame === null || frame.height * frame.width > MAX_NATIVE_PIXELS || !isWanted(frame)) return null;
  if (native === undefined) native = maybeOpenTurboJpeg();
  return frame.height * frame.width === 0 ? null : (native?.(bytes, frame, chooseCrop?.(frame)) ?? null);
}

/** Beyond this size, WebAssembly would hold the event loop for more than a few milliseconds. */
const MAX_SANDBOXED_PIXELS = 2 ** 19;

/**
 * Decodes a small baseline JPEG that is stored upright in WebAssembly, where no file can crash or stall the process.
 * @returns The same pixels as `decodePixels`, or null for any other or damaged file.
 */
export async function maybeDecodeSandboxed(bytes: Uint8Array): Promise<Pixels | null> {
  const frame = maybeJpegTraits(bytes)?.mayBeTurned === false ? maybeBaselineFrame(bytes, MAX_WASM_BYTES) : null;
  if (frame === null || frame.height * frame.width > MAX_SANDBOXED_PIXELS) return null;
  return await maybeDecodeInWasm(bytes, frame);
}

/** A large photo has more pixels than a webcam's. Formats other than JPEG are judged by the size of their file. */
const [LARGE_PHOTO_PIXELS, LARGE_PHOTO_BYTES] = [1280 * 960, 2 ** 19];

/** Tells, without decoding it, whether a photo takes so long that small ones should not wait for it. */
export function isLargePhoto(bytes: Uint8Array): boolean {
  const jpeg = maybeJpegTraits(bytes);
  return jpeg === null ? bytes.length > LARGE_PHOTO_BYTES : jpeg.height * jpeg.width > LARGE_PHOTO_PIXELS;
}

/** Decodes a baseline JPEG on a system without the native library. It returns null for a damaged file. */
export async function maybeDecodeInWasm(bytes: Uint8Array, frame: Frame): Promise<Pixels | null> {
  decoder ??= loadDecoder();
  const current = await decoder;
  try {
    current.jpeg.getEncodedBuffer(bytes.length).set(bytes);
    current.jpeg.decode();
    const values = new Uint8Array(current.jpeg.getDecodedBuffer().buffer);
    return { ...frame, channels: 3, values: toChannels({ ...frame, values }, 3) };
  } catch {
    if (++current.numFailures === MAX_FAILURES) decoder = null;
    return null;
  }
}

async function loadDecoder(): Promise<Decoder> {
  const load = createRequire(import.meta.url)(
    '@cornerstonejs/codec-libjpeg-turbo-8bit/decodewasmjs',
  ) as () => Promise<JpegModule>;
  const { JPEGDecoder } = await load();
  return { jpeg: new JPEGDecoder(), numFailures: 0 };
}

interface JpegTraits extends Size {
  /** This is false only if the file certainly has no orientation to apply. */
  readonly mayBeTurned: boolean;
  readonly isCmyk: boolean;
}

/**
 * Reads a JPEG's header, or returns null for other files. Each segment starts with a 2-byte marker and a 2-byte length.
 * A frame segment has the height at byte 5, the width at byte 7 and the number of channels at byte 9.
 */
export function maybeJpegTraits(bytes: Uint8Array): JpegTraits | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < 4 || view.getUint16(0) !== START_OF_IMAGE) return null;
  const traits = { mayBeTurned: false, isCmyk: false, height: 0, width: 0 };
  for (let offset = 2; offset + 10 <= bytes.length; offset += 2 + view.getUint16(offset + 2)) {
    const marker = view.getUint16(offset);
    if (marker === START_OF_SCAN) break;
    if (marker === EXIF)
      traits.mayBeTurned ||= !isUprightExif(bytes.subarray(offset + 4, offset + 2 + view.getUint16(offset + 2)));
    if (marker < BASELINE_FRAME || marker > PROGRESSIVE_FRAME) continue;
    traits.isCmyk = view.getUint8(offset + 9) === 4;
    traits.height = view.getUint16(offset + 5);
    traits.width = view.getUint16(offset + 7);
  }
  return traits;
}

const [ORIENTATION_TAG, SHORT_TYPE, UPRIGHT] = [0x112, 3, 1];

/** Tells whether a segment is intact EXIF data whose first directory has no orientation but the upright one (TIFF 6.0, section 2). */
function isUprightExif(segment: Uint8Array): boolean {
  const head = String.fromCharCode(...segment.subarray(0, 8));
  if (segment.length < 14 || (head !== 'Exif\0\0II' && head !== 'Exif\0\0MM')) return false;
  const tiff = new DataView(segment.buffer, segment.byteOffset + 6, segment.length - 6);
  const shortAt = (offset: number): number => tiff.getUint16(offset, head.endsWith('I'));
  const begin = tiff.getUint32(4, head.endsWith('I')) + 2;
  const end = begin > tiff.byteLength ? Infinity : begin + 12 * shortAt(begin - 2);
  if (end > tiff.byteLength) return false;
  for (let entry = begin; entry < end; entry += 12) {
    if (shortAt(entry) === ORIENTATION_TAG && (shortAt(entry + 2) !== SHORT_TYPE || shortAt(entry + 8) !== UPRIGHT))
      return false;
  }
  return true;
}

/** Returns the size of a grey or three-channel 8-bit baseline JPEG, or null if the file has any other feature that affects decoding. */
function maybeBaselineFrame(bytes: Uint8Array, maxBytes: number): Frame | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < 4 || bytes.length > maxBytes || view.getUint16(0) !== START_OF_IMAGE) return null;
  let frame: Frame | null = null;
  for (let offset = 2; offset + 10 <= bytes.length; offset += 2 + view.getUint16(offset + 2)) {
    const marker = view.getUint16(offset);
    if (marker === START_OF_SCAN) return frame;
    if (marker === BASELINE_FRAME && frame === null) {
      const channels = view.getUint8(offset + 9);
      if (channels !== 1 && channels !== 3) return null;
      frame = { height: view.getUint16(offset + 5), width: view.getUint16(offset + 7), channels };
    } else if (!isIgnorableMarker(marker)) {
      return null;
    }
  }
  return null;
}

/** These markers are from ITU T.81, table B.1. */
const START_OF_IMAGE = 0xffd8;
const BASELINE_FRAME = 0xffc0;
const PROGRESSIVE_FRAME = 0xffc2;
const START_OF_SCAN = 0xffda;
/** EXIF data is in the APP1 segment. */
const EXIF = 0xffe1;
/** These mark Huffman tables, quantisation tables, the restart interval and comments. */
const TABLES: readonly number[] = [0xffc4, 0xffdb, 0xffdd, 0xfffe];
const APP0 = 0xffe0;
const APP15 = 0xffef;

function isIgnorableMarker(marker: number): boolean {
  return (marker >= APP0 && marker <= APP15) || TABLES.includes(marker);
}
