import { createRequire } from 'node:module';
import { type Pixels, toChannels } from '@circlet/pixels';

/**
 * Height times width up to which an image is decoded here: 256×256, where this decoder takes half of libvips' processor time; at
 * 112×112 it is a third, at 512×512 as much. libvips has vector instructions, but a millisecond of work before the first pixel.
 */
const MOST_PIXELS = 2 ** 16;

/** Of a file, whose tables and scans all take time: one of 256×256 pixels has 150 kB at quality 100. */
const MOST_BYTES = 2 ** 18;

/** An error leaves its stack behind in the module, and after some 4,000 there is none left. */
const MOST_FAILURES = 256;

/** libjpeg-turbo as WebAssembly. Its types are not published. */
interface JpegModule {
  readonly JPEGDecoder: new () => {
    /** Memory of the module, for the file. */
    getEncodedBuffer(numBytes: number): Uint8Array;
    /** @throws a number where libjpeg has an error or so much as a warning */
    decode(): void;
    /** A copy, grey where the file is, else RGB. */
    getDecodedBuffer(): Uint8ClampedArray;
  };
}

type Size = Pick<Pixels, 'height' | 'width'>;
type Frame = Size & Pick<Pixels, 'channels'>;

interface Decoder {
  readonly jpeg: InstanceType<JpegModule['JPEGDecoder']>;
  numFailures: number;
}

/** Loaded when the first JPEG comes, and once, as a native library would be. */
let decoder: Promise<Decoder> | null = null;

/**
 * Decodes the JPEG files that small training images are, to the bits that sharp decodes them to: both have libjpeg-turbo.
 *
 * @param size only an image of this size
 * @returns RGB; null for everything else and for whatever is not flawless: sharp decides what becomes of it, and says what is wrong
 */
export async function maybeDecodeSmallJpeg(bytes: Uint8Array, size?: Size): Promise<Pixels | null> {
  const frame = maybePlainFrame(bytes);
  if (frame === null || frame.height * frame.width > MOST_PIXELS) return null;
  if (size !== undefined && (size.height !== frame.height || size.width !== frame.width)) return null;
  const current = await (decoder ??= loadDecoder());
  try {
    current.jpeg.getEncodedBuffer(bytes.length).set(bytes);
    current.jpeg.decode();
    const values = new Uint8Array(current.jpeg.getDecodedBuffer().buffer);
    return { ...frame, channels: 3, values: toChannels({ ...frame, values }, 3) };
  } catch {
    if (++current.numFailures === MOST_FAILURES) decoder = null;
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

/** What a JPEG's header says that a viewer heeds; null for other files. */
export function maybeJpegTraits(bytes: Uint8Array): { readonly hasExif: boolean; readonly isCmyk: boolean } | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < 4 || view.getUint16(0) !== START) return null;
  const traits = { hasExif: false, isCmyk: false };
  for (let at = 2; at + 10 <= bytes.length; at += 2 + view.getUint16(at + 2)) {
    const marker = view.getUint16(at);
    if (marker === START_OF_SCAN) break;
    if (marker === EXIF) traits.hasExif = true;
    if (marker >= BASELINE_FRAME && marker <= PROGRESSIVE_FRAME) traits.isCmyk = view.getUint8(at + 9) === 4;
  }
  return traits;
}

/** What the header promises, where it is baseline JPEG of 8 bits, grey or in three colours, with nothing that libvips heeds besides. */
function maybePlainFrame(bytes: Uint8Array): Frame | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < 4 || bytes.length > MOST_BYTES || view.getUint16(0) !== START) return null;
  let frame: Frame | null = null;
  for (let at = 2; at + 10 <= bytes.length; at += 2 + view.getUint16(at + 2)) {
    const marker = view.getUint16(at);
    if (marker === START_OF_SCAN) return frame;
    if (marker === BASELINE_FRAME && frame === null) {
      const channels = view.getUint8(at + 9);
      if (channels !== 1 && channels !== 3) return null;
      frame = { height: view.getUint16(at + 5), width: view.getUint16(at + 7), channels };
    } else if (!isHarmless(marker)) {
      return null;
    }
  }
  return null;
}

/** Markers of ITU T.81, table B.1. */
const START = 0xffd8;
const BASELINE_FRAME = 0xffc0;
const PROGRESSIVE_FRAME = 0xffc2;
const START_OF_SCAN = 0xffda;
/** APP1. */
const EXIF = 0xffe1;
/** Huffman tables, quantisation tables, restart interval, comment. */
const TABLES: readonly number[] = [0xffc4, 0xffdb, 0xffdd, 0xfffe];
/** What applications add: APP0 to APP15. */
const FIRST_ADDED = 0xffe0;
const LAST_ADDED = 0xffef;

function isHarmless(marker: number): boolean {
  return (marker >= FIRST_ADDED && marker <= LAST_ADDED) || TABLES.includes(marker);
}
