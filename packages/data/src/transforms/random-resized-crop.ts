import { roundHalfEven } from '@circlet/pixels';
import type { RandomStream } from '../random.ts';

/** The arguments of torchvision's `RandomResizedCrop`. */
export interface RandomResizedCropOptions {
  /** The crop's area is uniform in this range, as a fraction of the image's. */
  readonly scale: readonly [min: number, max: number];
  /** The crop's width divided by its height is log-uniform in this range. */
  readonly ratio: readonly [min: number, max: number];
}

export type Box = readonly [left: number, top: number, right: number, bottom: number];

/** Chooses the part of an image that becomes the network's input, given the size of the upright image. */
export type ChooseCrop = (size: { readonly height: number; readonly width: number }) => Box;

const MAX_ATTEMPTS = 10;

/** Draws a box as torchvision does. If none fits the image, it takes the largest centred box of an allowed aspect ratio. */
export function randomResizedCrop({ scale, ratio }: RandomResizedCropOptions, random: RandomStream): ChooseCrop {
  return ({ height, width }) => {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const area = height * width * random.between(scale[0], scale[1]);
      const aspect = Math.exp(random.between(Math.log(ratio[0]), Math.log(ratio[1])));
      const w = roundHalfEven(Math.sqrt(area * aspect));
      const h = roundHalfEven(Math.sqrt(area / aspect));
      if (w < 1 || w > width || h < 1 || h > height) continue;
      const top = random.below(height - h + 1);
      const left = random.below(width - w + 1);
      return [left, top, left + w, top + h];
    }
    const h = width / height < ratio[0] ? Math.max(1, roundHalfEven(width / ratio[0])) : height;
    const w = width / height > ratio[1] ? Math.max(1, roundHalfEven(height * ratio[1])) : width;
    const [top, left] = [Math.floor((height - h) / 2), Math.floor((width - w) / 2)];
    return [left, top, left + w, top + h];
  };
}
