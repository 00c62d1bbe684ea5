import type { Pixels } from '@circlet/pixels';

/** The crop and rotation that the user has chosen for an image. */
export interface Crop {
  /** A zoom of 1 keeps the whole image, and 2 keeps half of its width and height. */
  readonly zoom: number;
  /** The crop's position runs from 0 (left or top) to 1 (right or bottom). */
  readonly x: number;
  readonly y: number;
  /** The number of clockwise quarter turns. */
  readonly turns: number;
}

export const NO_CROP: Crop = { zoom: 1, x: 0.5, y: 0.5, turns: 0 };

export function cropPixels(image: Pixels, { zoom, x, y, turns }: Crop): Pixels {
  let turned = image;
  for (let turn = 0; turn < turns % 4; turn++) turned = quarterTurn(turned);
  const [width, height] = [Math.max(1, Math.round(turned.width / zoom)), Math.max(1, Math.round(turned.height / zoom))];
  const [left, top] = [Math.round((turned.width - width) * x), Math.round((turned.height - height) * y)];
  return cropRectangle(turned, left, top, width, height);
}

/** Returns the largest center crop with the given ratio of width to height. */
export function centerCrop(image: Pixels, aspect: number): Pixels {
  const width = Math.max(1, Math.min(image.width, Math.round(image.height * aspect)));
  const height = Math.max(1, Math.min(image.height, Math.round(image.width / aspect)));
  return cropRectangle(image, (image.width - width) >> 1, (image.height - height) >> 1, width, height);
}

function cropRectangle(image: Pixels, left: number, top: number, width: number, height: number): Pixels {
  const { channels, values } = image;
  if (width === image.width && height === image.height) return image;
  const result = new Uint8Array(width * height * channels);
  for (let row = 0; row < height; row++) {
    const begin = ((top + row) * image.width + left) * channels;
    result.set(values.subarray(begin, begin + width * channels), row * width * channels);
  }
  return { width, height, channels, values: result };
}

function quarterTurn({ width, height, channels, values }: Pixels): Pixels {
  const result = new Uint8Array(values.length);
  for (let row = 0; row < height; row++) {
    for (let column = 0; column < width; column++) {
      const to = (column * height + (height - 1 - row)) * channels;
      const from = (row * width + column) * channels;
      for (let c = 0; c < channels; c++) result[to + c] = values[from + c] as number;
    }
  }
  return { width: height, height: width, channels, values: result };
}
