import { luma } from '@circlet/pixels';
import type { ImageShape } from '../contract.ts';
import { defineTransform, type RawImage, type TransformDefinition } from '../custom/define.ts';
import { mirror } from '../image/simd-loops.ts';
import type { Known } from '../known-options.ts';
import { checkOptions } from '../options.ts';
import { keyedRandom, type RandomStream, randomUse } from '../random.ts';
import { COLOR_ADJUSTMENTS, type ColorJitterOptions, jitterColors } from './color-jitter.ts';
import { type ChooseCrop, randomResizedCrop, type RandomResizedCropOptions } from './random-resized-crop.ts';
import { warp } from './warp.ts';

/** These augmentations apply to a training image in this order. Those that are left out are skipped. */
export interface AugmentOptions {
  /** Crops the image at its original resolution, like torchvision's `RandomResizedCrop`, instead of resizing it. */
  readonly resizedCrop?: RandomResizedCropOptions | undefined;
  readonly colorJitter?: ColorJitterOptions | undefined;
  /** Rotates and scales the image about its centre by uniform random amounts, like torchvision's `RandomAffine`. */
  readonly warp?: {
    /** The maximum rotation in either direction, from 0 to 180. */
    readonly degrees: number;
    /** The scale factor is uniform in [1 − scale, 1 + scale]. It is from 0 to 0.9. */
    readonly scale: number;
    /** Pixels from outside the image get this value, from 0 to 255. Default: 0 (black). */
    readonly fill?: number;
  };
  /** Pads every side, then crops the original size at a random offset, like torchvision's `RandomCrop` with padding. */
  readonly padCrop?: {
    /** The padding in pixels. 0 disables it. */
    readonly pixels: number;
    /** The padding's value, from 0 to 255. Use 255 for drawings on white. Default: 0 (black). */
    readonly fill?: number;
  };
  /** The probability of a horizontal flip. */
  readonly flip?: number;
  /** The probability of converting to grey, with Rec. 601 luma in all channels. */
  readonly grey?: number;
  /** Random erasing fills a random rectangle (Zhong et al., AAAI 2020). The default ranges are fast-reid's. */
  readonly erase?: {
    /** This is the probability of erasing, that is, the share of images that get a rectangle. */
    readonly share: number;
    /** Area of the rectangle relative to the image. Default: 0.02 to 0.4. */
    readonly minArea?: number;
    readonly maxArea?: number;
    /** The ratio of height to width is uniform between this and its inverse. Default: 0.3. */
    readonly minAspect?: number;
    /** One value per channel, 0 to 255. Default: ImageNet's mean, 124, 116, 104; 117 for grey images. */
    readonly fill?: readonly number[];
  };
}

export const AUGMENT_OPTIONS: Known<AugmentOptions> = {
  resizedCrop: { scale: true, ratio: true },
  colorJitter: { brightness: true, contrast: true, saturation: true, hue: true, probability: true },
  warp: { degrees: true, scale: true, fill: true },
  padCrop: { pixels: true, fill: true },
  flip: true,
  grey: true,
  erase: { share: true, minArea: true, maxArea: true, minAspect: true, fill: true },
};

/** This key seeds an image's augmentation. `shard` is the micro-batch, and `index` is the image's index in it. */
export type PositionKey = readonly [seed: number, epoch: number, step: number, shard: number, index: number];

/** If no rectangle fits after this many draws, the image stays unchanged. */
const MAX_ERASE_ATTEMPTS = 100;

/** @throws DataOptionsError */
export function checkAugment(
  { resizedCrop, colorJitter, warp: warpOptions, padCrop, flip, grey, erase }: AugmentOptions,
  { height, width, channels }: ImageShape,
): void {
  const check = checkOptions();
  if (resizedCrop !== undefined) {
    const [[minScale, maxScale], [minRatio, maxRatio]] = [resizedCrop.scale, resizedCrop.ratio];
    const isScaleValid = minScale > 0 && minScale <= maxScale && maxScale <= 1;
    const isRatioValid = minRatio > 0 && minRatio <= maxRatio && maxRatio < Infinity;
    check.that(isScaleValid, 'augment.resizedCrop.scale needs 0 < min ≤ max ≤ 1');
    check.that(isRatioValid, 'augment.resizedCrop.ratio needs 0 < min ≤ max');
  }
  if (colorJitter !== undefined) {
    for (const name of COLOR_ADJUSTMENTS) {
      check.between(`augment.colorJitter.${name}`, colorJitter[name] ?? 0, 0, name === 'hue' ? 0.5 : 10);
    }
    check.between('augment.colorJitter.probability', colorJitter.probability ?? 1, 0, 1);
  }
  if (warpOptions !== undefined) {
    const { degrees, scale, fill = 0 } = warpOptions;
    check.between('augment.warp.degrees', degrees, 0, 180);
    check.between('augment.warp.scale', scale, 0, 0.9);
    check.integer('augment.warp.fill', fill, 0, 255);
  }
  if (padCrop !== undefined) {
    check.integer('augment.padCrop.pixels', padCrop.pixels, 0, Math.min(height, width));
    check.integer('augment.padCrop.fill', padCrop.fill ?? 0, 0, 255);
  }
  check.between('augment.flip', flip ?? 0, 0, 1);
  check.between('augment.grey', grey ?? 0, 0, 1);
  if (erase !== undefined) {
    const { minArea = 0.02, maxArea = 0.4, minAspect = 0.3, fill } = erase;
    check.between('augment.erase.share', erase.share, 0, 1);
    check.that(minArea > 0 && minArea <= maxArea && maxArea < 1, 'augment.erase needs 0 < minArea ≤ maxArea < 1');
    check.that(minAspect > 0 && minAspect <= 1, `augment.erase.minAspect must lie in (0, 1], got ${minAspect}`);
    check.that(fill === undefined || fill.length === channels, `augment.erase.fill needs ${channels} values`);
    for (const value of fill ?? []) check.integer('augment.erase.fill', value, 0, 255);
  }
  check.throwIfInvalid();
}

/** Returns the random resized crop for an image's key, if it is enabled. It is applied before `augmentImage`. */
export function trainingCrop({ resizedCrop }: AugmentOptions, [seed, ...indices]: PositionKey): ChooseCrop | undefined {
  return resizedCrop && randomResizedCrop(resizedCrop, keyedRandom(seed, randomUse.resizedCrop, ...indices));
}

/**
 * Augments one image of [height, width, channels] in place. The result depends only on the image, options and key.
 * Each augmentation has its own random stream, with an ID from `randomUse`, so enabling one changes no other.
 */
export function augmentImage(values: Uint8Array, shape: ImageShape, options: AugmentOptions, key: PositionKey): void {
  const { colorJitter, warp: warpOptions, padCrop, flip = 0, grey = 0, erase } = options;
  const [seed, ...indices] = key;
  const image = { ...shape, data: values };
  const apply = <Options>(transform: TransformDefinition<Options>, streamId: number, transformOptions: Options): void =>
    void transform.apply(image, { options: transformOptions, random: keyedRandom(seed, streamId, ...indices) });
  if (colorJitter !== undefined) apply(COLOR_JITTER, randomUse.colorJitter, colorJitter);
  if (warpOptions !== undefined && (warpOptions.degrees > 0 || warpOptions.scale > 0))
    apply(WARP, randomUse.warp, warpOptions);
  if (padCrop !== undefined && padCrop.pixels > 0) apply(PAD_CROP, randomUse.cropPad, padCrop);
  if (flip > 0) apply(FLIP, randomUse.flip, { probability: flip });
  if (grey > 0 && shape.channels === 3) apply(GREY, randomUse.grey, { probability: grey });
  if (erase !== undefined && erase.share > 0) apply(ERASE, randomUse.erase, erase);
}

const COLOR_JITTER = defineTransform<ColorJitterOptions>({
  name: 'color-jitter',
  apply: ({ data, channels }, { options, random }) => jitterColors(data, channels, options, random),
});

const WARP = defineTransform<NonNullable<AugmentOptions['warp']>>({
  name: 'warp',
  apply: ({ data, ...shape }, { options, random }) => randomWarp(data, shape, options, random),
});

const PAD_CROP = defineTransform<NonNullable<AugmentOptions['padCrop']>>({
  name: 'pad-crop',
  apply(image, { options: { pixels, fill = 0 }, random }) {
    const numOffsets = 2 * pixels + 1;
    shift(image, random.below(numOffsets) - pixels, random.below(numOffsets) - pixels, fill);
  },
});

const FLIP = defineTransform<{ probability: number }>({
  name: 'flip',
  apply(image, { options, random }) {
    if (random.unit() < options.probability) mirror(image.data, image);
  },
});

const GREY = defineTransform<{ probability: number }>({
  name: 'grey',
  apply({ data }, { options, random }) {
    if (random.unit() < options.probability) toGrey(data);
  },
});

const ERASE = defineTransform<NonNullable<AugmentOptions['erase']>>({
  name: 'erase',
  apply(image, { options, random }) {
    if (random.unit() < options.share) eraseRectangle(image.data, image, options, random);
  },
});

function randomWarp(
  values: Uint8Array,
  shape: ImageShape,
  { degrees, scale, fill }: NonNullable<AugmentOptions['warp']>,
  random: RandomStream,
): void {
  const angle = (random.between(-degrees, degrees) * Math.PI) / 180;
  const zoom = random.between(1 - scale, 1 + scale);
  const [a, b] = [zoom * Math.cos(angle), zoom * Math.sin(angle)];
  const [centreX, centreY] = [(shape.width - 1) / 2, (shape.height - 1) / 2];
  // The warp is p ↦ M·p + t with M = (a, −b; b, a), so t = centre − M·centre keeps the centre fixed.
  const transform = { a, b, tx: centreX - a * centreX + b * centreY, ty: centreY - b * centreX - a * centreY };
  values.set(warp({ ...shape, values }, transform, shape, fill).values);
}

/** Padding and cropping back is a shift: out[y, x] = in[y + dy, x + dx], `fill` where that lies outside. */
function shift({ data: values, height, width, channels }: RawImage, dy: number, dx: number, fill: number): void {
  const rowBytes = width * channels;
  const byteShift = dy * rowBytes + dx * channels;
  values.copyWithin(Math.max(0, -byteShift), Math.max(0, byteShift));
  values.fill(fill, 0, Math.max(0, -dy) * rowBytes);
  values.fill(fill, (height - Math.max(0, dy)) * rowBytes);
  // The flat copy has wrapped pixels from neighbouring rows around the left or right edge, so they are filled too.
  const from = dx > 0 ? (width - dx) * channels : 0;
  const to = from + Math.abs(dx) * channels;
  for (let rowStart = 0; rowStart < values.length; rowStart += rowBytes)
    values.fill(fill, rowStart + from, rowStart + to);
}

function toGrey(values: Uint8Array): void {
  for (let i = 0; i < values.length; i += 3) {
    const grey = luma(values[i] as number, values[i + 1] as number, values[i + 2] as number);
    // Calling fill() for each pixel would take three times as long.
    values[i] = grey;
    values[i + 1] = grey;
    values[i + 2] = grey;
  }
}

function eraseRectangle(
  values: Uint8Array,
  { height, width, channels }: ImageShape,
  { minArea = 0.02, maxArea = 0.4, minAspect = 0.3, fill }: NonNullable<AugmentOptions['erase']>,
  random: RandomStream,
): void {
  const colour = fill ?? (channels === 3 ? [124, 116, 104] : [117]);
  for (let attempt = 0; attempt < MAX_ERASE_ATTEMPTS; attempt++) {
    const area = random.between(minArea, maxArea) * height * width;
    const aspect = random.between(minAspect, 1 / minAspect);
    const h = Math.round(Math.sqrt(area * aspect));
    const w = Math.round(Math.sqrt(area / aspect));
    if (h >= height || w >= width) continue;
    const top = random.below(height - h + 1);
    const left = random.below(width - w + 1);
    const row = Buffer.alloc(w * channels, Uint8Array.from(colour));
    for (let y = top; y < top + h; y++) values.set(row, (y * width + left) * channels);
    return;
  }
}
