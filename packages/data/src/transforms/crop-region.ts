import type { Pixels } from '@circlet/pixels';
import type { Reduced } from '../image/sharp-input.ts';
import { alignFace } from './align/align-face.ts';

/** This is the region of an image that a data set's annotations select, in pixels of the upright image. */
export interface Region {
  /** These are x and y of both eyes, the nose and both mouth corners. */
  readonly landmarks?: readonly number[];
  /** Left, top, right and bottom. */
  readonly box?: readonly number[];
}

/** Returns the part of a box that lies in the image, in whole pixels. It may be empty. */
export function clippedBox(
  { width, height, scale = 1 }: Reduced<Pixels>,
  box: readonly number[],
): Readonly<Record<'left' | 'top' | 'width' | 'height', number>> {
  const [left = 0, top = 0, right = 0, bottom = 0] = box.map((edge, index) =>
    Math.min(Math.max(Math.round(edge * scale), 0), index % 2 === 0 ? width : height),
  );
  return { left, top, width: right - left, height: bottom - top };
}

/**
 * Aligns the face if the region has landmarks, and otherwise crops to its box. A box that reaches over the edge is clipped.
 *
 * @throws Error if the region is empty
 */
export function cropRegion(image: Reduced<Pixels>, { landmarks, box }: Region): Pixels {
  const { channels, scale = 1 } = image;
  if (landmarks !== undefined)
    return alignFace(
      image,
      landmarks.map((value) => value * scale),
    );
  if (box === undefined) return image;
  const { left, top, width, height } = clippedBox(image, box);
  if (width < 1 || height < 1) {
    throw new Error(`the box ${box.join(' ')} is outside the image of ${image.width}×${image.height} pixels`);
  }
  const values = new Uint8Array(height * width * channels);
  for (let y = 0; y < height; y++) {
    const start = ((top + y) * image.width + left) * channels;
    values.set(image.values.subarray(start, start + width * channels), y * width * channels);
  }
  return { height, width, channels, values };
}
