import { type Pixels } from './pixels.ts';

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
