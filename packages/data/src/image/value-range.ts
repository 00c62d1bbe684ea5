// Converts images of more than 8 bits (deep images) to 8 bits. That needs a range: the values that become black and
// white. The type alone does not tell it. A 12-bit camera writes 0 to 4,095 into a 16-bit file, which is almost black
// in the file's nominal range of 0 to 65,535. The lowest and highest values that an image really has are its extent.
import { isInstance } from '@circlet/common/internal/realms';
import { flatten, type Pixels } from '@circlet/pixels';

type Range = readonly [black: number, white: number];

/** The values that become black and white in an image of more than 8 bits. `auto` chooses them for each image. */
export type ValueRange = Range | 'auto';

export interface RangeOptions {
  /** Default: the nominal range if the image is unsigned 16-bit or suits that range, or else `auto`. */
  readonly valueRange?: ValueRange | undefined;
  /** Reads as with `auto` and without notes, for thumbnails and fingerprints, which no model sees. */
  readonly isPreview?: boolean;
  /** Receives a sentence for the user if a range was chosen for an image, or does not suit it. */
  readonly onRangeNote?: (note: string) => void;
}

/** An image of more than 8 bits, with its values as the file has them: [height, width, channels] in row-major order. */
export interface DeepImage {
  readonly height: number;
  readonly width: number;
  /** With two or four channels, the last is alpha. */
  readonly channels: number;
  readonly values: Uint16Array | Float32Array | Float64Array;
  /** The type of the values in messages, such as `16-bit integers`. */
  readonly type: string;
  readonly isFloat: boolean;
  /** The range that image viewers assume for this kind of file, or null if they cannot show it. */
  readonly nominalRange: Range | null;
}

/** Cameras and scanners write 8 to 16 bits, whatever type holds them. */
const INTEGER_RANGES: readonly Range[] = [8, 10, 12, 14, 16].map((bits) => [0, 2 ** bits - 1]);
const FLOAT_RANGES: readonly Range[] = [[0, 1], [-1, 1], ...INTEGER_RANGES];
/** Filtering makes floats overshoot their range by up to about this fraction. */
const FLOAT_OVERSHOOT = 0.1;
/** Values that span less than this fraction of a range would be left with fewer than 16 grey levels. */
const MIN_CONTRAST = 1 / 16;

/** Chooses an image's range. Returns null to leave the image to the ordinary decoder, which uses the nominal range. */
export function rangeFor(image: DeepImage, options: RangeOptions): Range | null {
  const { valueRange, onRangeNote }: RangeOptions = options.isPreview === true ? { valueRange: 'auto' } : options;
  const { type, isFloat, nominalRange } = image;
  const isUint16 = isInstance(image.values, Uint16Array);
  const extent = extentOf(image);
  const suits = (range: Range): boolean => holds(range, extent, isFloat) && hasContrast(range, extent);
  const note = (text: string): void =>
    onRangeNote?.(`${text} data.resize.valueRange sets the range, or --value-range in prepare (docs/train/data.md).`);

  // 1. A range in the options always applies.
  const explicitRange = typeof valueRange === 'object' ? valueRange : null;
  if (explicitRange !== null) {
    if (!suits(explicitRange)) note(lostDetailNote(type, explicitRange));
    return explicitRange;
  }

  // 2. The default is the nominal range. A model without `valueRange` expects it for every unsigned 16-bit image.
  if (valueRange === undefined && nominalRange !== null) {
    if (suits(nominalRange)) return null;
    if (isUint16) {
      note(lostDetailNote(type, nominalRange));
      return null;
    }
  }

  // 3. Otherwise the image decides. The header of a PGM or PPM file can state a maximum, such as 4,095.
  const hasRangeInHeader = isUint16 && nominalRange !== null && nominalRange[1] < 65_535;
  const range = hasRangeInHeader ? nominalRange : usualRange(extent, isFloat);
  const how = range === null ? 'from their lowest to their highest value' : `in the range ${range.join(' to ')}`;
  note(`Images of ${type} are read ${how}, which is chosen for each image.`);
  return range ?? extent;
}

function lostDetailNote(type: string, [min, max]: Range): string {
  return `Some images of ${type} exceed the model's range, ${min} to ${max}, or use little of it, and lose detail.`;
}

/** Returns the lowest and the highest finite value, without alpha. */
export function extentOf({ values, channels }: DeepImage): Range {
  let [min, max] = [Infinity, -Infinity];
  const numColours = channels < 3 ? 1 : 3;
  for (let pixel = 0; pixel < values.length; pixel += channels) {
    for (let index = pixel; index < pixel + numColours; index++) {
      const value = values[index] as number;
      if (value < min && value > -Infinity) min = value;
      if (value > max && value < Infinity) max = value;
    }
  }
  return min <= max ? [min, max] : [0, 0];
}

/** Returns the smallest usual range that holds these values, or null if there is none or they use too little of it. */
export function usualRange(extent: Range, isFloat: boolean): Range | null {
  const range = (isFloat ? FLOAT_RANGES : INTEGER_RANGES).find((usual) => holds(usual, extent, isFloat));
  return range !== undefined && hasContrast(range, extent) ? range : null;
}

function holds([black, white]: Range, [min, max]: Range, isFloat: boolean): boolean {
  const slack = isFloat ? FLOAT_OVERSHOOT * (white - black) : 0;
  return min >= black - slack && max <= white + slack;
}

export function hasContrast([black, white]: Range, [min, max]: Range): boolean {
  return min === max || max - min >= MIN_CONTRAST * (white - black);
}

function opaqueAlphaOf({ values, channels, isFloat }: DeepImage): number {
  if (!isFloat) return 65_535;
  // Programs that write float colours from 0 to 255 do the same with alpha.
  const hasLargeAlpha = values.some((value, index) => (index + 1) % channels === 0 && value > 2);
  return hasLargeAlpha ? 255 : 1;
}

/** Maps a range linearly to 0 to 255. Values outside it are clipped, NaN becomes black, and transparent parts white. */
export function toEightBits(image: DeepImage, [black, white]: Range): Pixels {
  const { height, width, channels, values } = image;
  const [numPixels, hasAlpha] = [height * width, channels % 2 === 0];
  const scale = 255 / (white - black);
  // This array rounds and clips what it is given, and turns NaN into 0.
  const levels = new Uint8ClampedArray(hasAlpha ? 4 * numPixels : values.length);
  if (!hasAlpha) {
    for (let index = 0; index < values.length; index++) levels[index] = ((values[index] as number) - black) * scale;
    return { height, width, channels: channels as 1 | 3, values: new Uint8Array(levels.buffer) };
  }
  // `levels` is RGBA, [pixels, 4], in which a grey value is repeated. `flatten` blends it onto white.
  const opaque = opaqueAlphaOf(image);
  for (let pixel = 0; pixel < numPixels; pixel++) {
    for (let colour = 0; colour < 3; colour++) {
      levels[4 * pixel + colour] =
        ((values[pixel * channels + (channels === 2 ? 0 : colour)] as number) - black) * scale;
    }
    levels[4 * pixel + 3] = ((values[(pixel + 1) * channels - 1] as number) * 255) / opaque;
  }
  return flatten(height, width, levels);
}
