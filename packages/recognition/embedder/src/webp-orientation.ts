import type { Pixels } from '@circlet/pixels';

/** The EXIF tag of the orientation, whose values are 1 (upright) to 8. */
const ORIENTATION_TAG = 0x0112;

/**
 * Takes the EXIF orientation out of a WebP file, so that the caller can apply it. Browsers apply that of a JPEG or PNG, but Chromium
 * ignores that of a WebP. Other files are returned as they are, with orientation 1.
 */
export async function takeWebpOrientation(file: Blob): Promise<{ readonly file: Blob; readonly orientation: number }> {
  const textOf = (bytes: ArrayBuffer): string => String.fromCharCode(...new Uint8Array(bytes));
  // Only the extended format has metadata.
  if (textOf(await file.slice(8, 16).arrayBuffer()) !== 'WEBPVP8X') return { file, orientation: 1 };
  const bytes = await file.arrayBuffer();
  const view = new DataView(bytes);
  // After the 12-byte file header, each chunk has a 4-byte name, a 4-byte size, and a payload padded to an even size.
  for (let at = 12; at + 8 <= bytes.byteLength; at += 8 + 2 * Math.ceil(view.getUint32(at + 4, true) / 2)) {
    if (textOf(bytes.slice(at, at + 4)) !== 'EXIF') continue;
    // Some writers put JPEG's six-byte prefix 'Exif\0\0' before the TIFF data.
    const start = at + (textOf(bytes.slice(at + 8, at + 12)) === 'Exif' ? 14 : 8);
    try {
      const orientation = resetOrientation(new DataView(bytes, start));
      return { file: new Blob([bytes], { type: file.type }), orientation };
    } catch {
      break; // Truncated EXIF data does not make the image unreadable.
    }
  }
  return { file, orientation: 1 };
}

/** Sets the orientation in the first directory of TIFF-structured EXIF data to 1, and returns what it was. */
function resetOrientation(tiff: DataView): number {
  const isLittleEndian = tiff.getUint8(0) === 0x49; // The data starts with 'II' (0x49) or, if big-endian, 'MM'.
  const directory = tiff.getUint32(4, isLittleEndian);
  for (let index = 0; index < tiff.getUint16(directory, isLittleEndian); index++) {
    // A 2-byte count precedes the 12-byte entries, each with its tag at byte 0 and its value at byte 8.
    const entry = directory + 2 + 12 * index;
    if (tiff.getUint16(entry, isLittleEndian) !== ORIENTATION_TAG) continue;
    const orientation = tiff.getUint16(entry + 8, isLittleEndian);
    tiff.setUint16(entry + 8, 1, isLittleEndian);
    return orientation;
  }
  return 1;
}

/** Turns and mirrors stored pixels as an EXIF orientation says. */
export function applyOrientation(pixels: Pixels, orientation: number): Pixels {
  if (orientation < 2 || orientation > 8) return pixels;
  const { channels } = pixels;
  const isTransposed = orientation >= 5;
  const flipsColumns = [2, 3, 7, 8].includes(orientation);
  const flipsRows = [3, 4, 6, 7].includes(orientation);
  const [height, width] = isTransposed ? [pixels.width, pixels.height] : [pixels.height, pixels.width];
  const values = new Uint8Array(pixels.values.length);
  for (let row = 0, from = 0; row < pixels.height; row++) {
    const y = flipsRows ? pixels.height - 1 - row : row;
    for (let column = 0; column < pixels.width; column++) {
      const x = flipsColumns ? pixels.width - 1 - column : column;
      const to = channels * (isTransposed ? x * width + y : y * width + x);
      for (let channel = 0; channel < channels; channel++) values[to + channel] = pixels.values[from++] as number;
    }
  }
  return { height, width, channels, values };
}
