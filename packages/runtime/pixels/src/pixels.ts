/** This is a decoded image: [height, width, channels] in row-major order, with values from 0 to 255. */
export interface Pixels {
  readonly height: number;
  readonly width: number;
  readonly channels: 1 | 3;
  readonly values: Uint8Array;
}

/**
 * Returns the Rec. 601 luma, 0.299 R + 0.587 G + 0.114 B, in the 16-bit fixed point of PIL's `convert('L')`. The
 * weights add up to 65,536, so a grey pixel keeps its value.
 */
export function luma(red: number, green: number, blue: number): number {
  return (19595 * red + 38470 * green + 7471 * blue + 0x8000) >>> 16;
}

/** Converts between grey and RGB. Grey to RGB repeats the value, and RGB to grey takes the luma. */
export function toChannels({ channels, values }: Pixels, outChannels: 1 | 3): Uint8Array {
  if (channels === outChannels) return values;
  const numPixels = values.length / channels;
  const converted = new Uint8Array(numPixels * outChannels);
  for (let p = 0; p < numPixels; p++) {
    // Calling fill() for each pixel would take three times as long.
    if (outChannels === 3) converted[3 * p] = converted[3 * p + 1] = converted[3 * p + 2] = values[p] as number;
    else converted[p] = luma(values[3 * p] as number, values[3 * p + 1] as number, values[3 * p + 2] as number);
  }
  return converted;
}

/** Composites non-premultiplied RGBA on white. It rounds down, as libvips does (libvips/conversion/flatten.c). */
export function flatten(height: number, width: number, rgba: Uint8Array | Uint8ClampedArray): Pixels {
  const values = new Uint8Array(height * width * 3);
  for (let from = 0, to = 0; to < values.length; from += 4) {
    const alpha = rgba[from + 3] as number;
    for (let channel = 0; channel < 3; channel++) {
      values[to++] = ((rgba[from + channel] as number) * alpha + 255 * (255 - alpha)) / 255;
    }
  }
  return { height, width, channels: 3, values };
}
