import type { ImageShape } from '../contract.ts';

/** Rotates a square image of [height, width, channels] clockwise by quarter turns. */
export function quarterTurned(values: Uint8Array, { width, channels }: ImageShape, turns: 1 | 2 | 3): Uint8Array {
  const last = width - 1;
  const turned = new Uint8Array(values.length);
  for (let row = 0; row < width; row++) {
    for (let column = 0; column < width; column++) {
      const [fromRow, fromColumn] =
        turns === 1 ? [last - column, row] : turns === 2 ? [last - row, last - column] : [column, last - row];
      const [to, from] = [(row * width + column) * channels, (fromRow * width + fromColumn) * channels];
      for (let channel = 0; channel < channels; channel++) turned[to + channel] = values[from + channel] as number;
    }
  }
  return turned;
}
