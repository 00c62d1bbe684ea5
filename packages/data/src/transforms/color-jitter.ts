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
  for (let offset = 0; offset < values.length; offset += 3) {
    const grey = lumaAt(values, offset);
    for (let c = offset; c < offset + 3; c++) values[c] = blend(grey, values[c] as number, factor);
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

/** Converts to PIL's 8-bit HSV, adds `shift` to the hue modulo 256, and converts back. The roundings to float32 are PIL's. */
function shiftHue(values: Uint8Array, shift: number): void {
  for (let offset = 0; offset < values.length; offset += 3) {
    const red = values[offset] as number;
    const green = values[offset + 1] as number;
    const blue = values[offset + 2] as number;
    const value = Math.max(red, green, blue);
    const chroma = value - Math.min(red, green, blue);
    if (chroma === 0) continue;
    const redGap = fround((value - red) / chroma);
    const greenGap = fround((value - green) / chroma);
    const blueGap = fround((value - blue) / chroma);
    // The hue is first measured in sixths of the colour circle, with red at 0, green at 2 and blue at 4.
    const sixths = fround(
      red === value ? blueGap - greenGap : green === value ? 2 + redGap - blueGap : 4 + greenGap - redGap,
    );
    const turns = sixths / 6 + 1;
    const hue = (Math.trunc(fround(turns - Math.floor(turns)) * 255) + shift) & 255;
    const saturation = fround(Math.trunc(fround(chroma / value) * 255) / 255);

    // Back in RGB, the sixth of the circle (sector) decides which channel is highest (`value`), `middle` and `low`.
    const unwrappedSector = Math.floor((hue * 6) / 255);
    const fraction = fround((hue * 6) / 255 - unwrappedSector);
    const sector = unwrappedSector % 6;
    const low = Math.round(value * (1 - saturation));
    // The middle channel rises in even sectors and falls in odd ones.
    const middle = Math.round(
      value * (1 - (sector % 2 === 0 ? saturation * (1 - fraction) : fround(saturation * fraction))),
    );
    // From highest to lowest, the channels in sectors 0 to 5 are RGB, GRB, GBR, BGR, BRG and RBG.
    values[offset] = sector === 0 || sector === 5 ? value : sector === 1 || sector === 4 ? middle : low;
    values[offset + 1] = sector === 1 || sector === 2 ? value : sector === 0 || sector === 3 ? middle : low;
    values[offset + 2] = sector === 3 || sector === 4 ? value : sector === 2 || sector === 5 ? middle : low;
  }
}
