import { luma } from '@circlet/pixels';
import { arange, type RandomStream, shuffle } from '../random.ts';

/** The arguments of torchvision's `ColorJitter`. An adjustment that is 0 or left out is skipped. */
export interface ColorJitterOptions {
  /** The factor is uniform in [max(0, 1 − brightness), 1 + brightness], and likewise for contrast and saturation. */
  readonly brightness?: number;
  readonly contrast?: number;
  readonly saturation?: number;
  /** The shift is uniform in [−hue, hue], as a fraction of the colour circle, at most 0.5. */
  readonly hue?: number;
  /** The fraction of images that are jittered. Default: 1. */
  readonly probability?: number;
}

export const COLOR_ADJUSTMENTS = ['brightness', 'contrast', 'saturation', 'hue'] as const;

type ColorAdjustment = (typeof COLOR_ADJUSTMENTS)[number];

/** Applies the adjustments in place, in a random order and with random factors. */
export function jitterColors(
  values: Uint8Array,
  channels: 1 | 3,
  options: ColorJitterOptions,
  random: RandomStream,
): void {
  if (random.unit() >= (options.probability ?? 1)) return;
  for (const index of shuffle(arange(COLOR_ADJUSTMENTS.length), random)) {
    const adjustment = COLOR_ADJUSTMENTS[index] as ColorAdjustment;
    const strength = options[adjustment] ?? 0;
    if (strength === 0) continue;
    const factor =
      adjustment === 'hue'
        ? random.between(-strength, strength)
        : random.between(Math.max(0, 1 - strength), 1 + strength);
    adjustColors(values, channels, adjustment, factor);
  }
}

/** Computes torchvision's `adjust_brightness`, `adjust_contrast`, `adjust_saturation` or `adjust_hue` of a PIL image, in place. */
export function adjustColors(values: Uint8Array, channels: 1 | 3, adjustment: ColorAdjustment, factor: number): void {
  if (adjustment === 'brightness') blendWithConstant(values, 0, factor);
  else if (adjustment === 'contrast') blendWithConstant(values, meanLuma(values, channels), factor);
  else if (channels === 1)
    return; // A grey image has no saturation or hue.
  else if (adjustment === 'saturation') blendWithPixelLuma(values, factor);
  else shiftHue(values, Math.trunc(factor * 255));
}

const { fround } = Math;

/** PIL interpolates in float32 and truncates. */
function blend(from: number, to: number, factor: number): number {
  return Math.min(255, Math.max(0, Math.trunc(fround(from + fround(fround(factor) * (to - from))))));
}

function blendWithConstant(values: Uint8Array, grey: number, factor: number): void {
  const table = Uint8Array.from({ length: 256 }, (_, value) => blend(grey, value, factor));
  for (let offset = 0; offset < values.length; offset++) values[offset] = table[values[offset] as number] as number;
}

function blendWithPixelLuma(values: Uint8Array, factor: number): void {
  const steps = Float32Array.from({ length: 511 }, (_, index) => fround(factor) * (index - 255));
  const clamped = new Uint8ClampedArray(values.buffer, values.byteOffset, values.length);
  for (let offset = 0; offset < values.length; offset += 3) {
    const grey = lumaAt(values, offset);
    for (let c = offset; c < offset + 3; c++)
      clamped[c] = fround(grey + (steps[(values[c] as number) - grey + 255] as number)) | 0;
  }
}

function lumaAt(values: Uint8Array, offset: number): number {
  return luma(values[offset] as number, values[offset + 1] as number, values[offset + 2] as number);
}

function meanLuma(values: Uint8Array, channels: 1 | 3): number {
  let sum = 0;
  for (let offset = 0; offset < values.length; offset += channels)
    sum += channels === 1 ? (values[offset] as number) : lumaAt(values, offset);
  return Math.round(sum / (values.length / channels));
}

/** The sixth of the colour circle in which each hue lies, and how far it is into it. */
const SECTORS = Uint8Array.from({ length: 256 }, (_, hue) => Math.floor((hue * 6) / 255) % 6);
const FRACTIONS = Float32Array.from({ length: 256 }, (_, hue) => ((hue * 6) / 255) % 1);
/** From highest to lowest, the channels in sectors 0 to 5 are RGB, GRB, GBR, BGR, BRG and RBG. */
const CHANNEL_ORDER = Uint8Array.of(0, 1, 2, 1, 0, 2, 1, 2, 0, 2, 1, 0, 2, 0, 1, 0, 2, 1);

/** The hue of each colour, by its differences red − green and green − blue, which alone decide it. */
let hues: Uint8Array | undefined;

/** Returns the hue in PIL's 8-bit HSV. The roundings to float32 are PIL's. */
function hueOf(red: number, green: number, blue: number): number {
  const value = Math.max(red, green, blue);
  const chroma = value - Math.min(red, green, blue);
  const redGap = fround((value - red) / chroma);
  const greenGap = fround((value - green) / chroma);
  const blueGap = fround((value - blue) / chroma);
  // The hue is first measured in sixths of the colour circle, with red at 0, green at 2 and blue at 4.
  const sixths = fround(
    red === value ? blueGap - greenGap : green === value ? 2 + redGap - blueGap : 4 + greenGap - redGap,
  );
  const turns = sixths / 6 + 1;
  return Math.trunc(fround(turns - Math.floor(turns)) * 255);
}

/** Converts to PIL's 8-bit HSV, adds `shift` to the hue modulo 256, and converts back. Tables replace branches, which photos would mispredict. */
function shiftHue(values: Uint8Array, shift: number): void {
  const hueTable = (hues ??= new Uint8Array(512 * 512).map((_, index) =>
    hueOf((index >> 9) - 255, 0, 255 - (index & 511)),
  ));
  for (let offset = 0; offset < values.length; offset += 3) {
    const red = values[offset] as number;
    const green = values[offset + 1] as number;
    const blue = values[offset + 2] as number;
    const value = larger(larger(red, green), blue);
    const chroma = value + larger(larger(-red | 0, -green | 0), -blue | 0);
    if (chroma === 0) continue;
    const hue = ((hueTable[((red - green + 255) << 9) + green - blue + 255] as number) + shift) & 255;
    const saturation = fround(((fround(chroma / value) * 255) | 0) / 255);
    const sector = SECTORS[hue] as number;
    const fraction = FRACTIONS[hue] as number;
    // The middle channel rises in even sectors and falls in odd ones.
    const drop = (sector & 1) === 0 ? saturation * (1 - fraction) : fround(saturation * fraction);
    values[offset + (CHANNEL_ORDER[3 * sector] as number)] = value;
    values[offset + (CHANNEL_ORDER[3 * sector + 1] as number)] = (value * (1 - drop) + 0.5) | 0;
    values[offset + (CHANNEL_ORDER[3 * sector + 2] as number)] = (value * (1 - saturation) + 0.5) | 0;
  }
}

/** Returns the larger of two integers without a branch. */
function larger(a: number, b: number): number {
  return a - ((a - b) & ((a - b) >> 31));
}
