import { type Pixels, toChannels } from '@circlet/pixels';
import type { ImageShape } from '../contract.ts';

/** Stretches an image to `shape` by averaging the area under each new pixel, like OpenCV's `INTER_AREA`. It blurs nothing. */
export function averageAreas(pixels: Pixels, shape: ImageShape): Uint8Array {
  const { height, width, channels, values } = pixels;
  const rows = averageAxis(values, 1, height, shape.height, width * channels);
  const averaged = new Uint8ClampedArray(averageAxis(rows, shape.height, width, shape.width, channels));
  return toChannels({ ...shape, channels, values: new Uint8Array(averaged.buffer) }, shape.channels);
}

/** Resizes the middle axis of [outer, length, inner] to `newLength`. */
function averageAxis(
  values: Uint8Array | Float32Array,
  outer: number,
  length: number,
  newLength: number,
  inner: number,
): Float32Array {
  const result = new Float32Array(outer * newLength * inner);
  const scale = length / newLength;
  for (let to = 0; to < newLength; to++) {
    const [begin, end] = [to * scale, Math.min(length, (to + 1) * scale)];
    for (let from = Math.floor(begin); from < end; from++) {
      const weight = (Math.min(end, from + 1) - Math.max(begin, from)) / scale;
      for (let line = 0; line < outer; line++) {
        const source = (line * length + from) * inner;
        const target = (line * newLength + to) * inner;
        for (let at = 0; at < inner; at++) {
          result[target + at] = (result[target + at] as number) + weight * (values[source + at] as number);
        }
      }
    }
  }
  return result;
}
