/** This is a decoded image: [height, width, channels] in row-major order, with values from 0 to 255. */
export interface Pixels {
  readonly height: number;
  readonly width: number;
  readonly channels: 1 | 3;
  readonly values: Uint8Array;
}
