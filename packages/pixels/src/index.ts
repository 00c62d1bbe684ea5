export { luma, toChannels } from './channels.ts';
export {
  centerCrop,
  fitPixels,
  type FitOptions,
  type ResizeKernel,
  sizeBeforeCrop,
} from './fit-pixels.ts';
export { flatten } from './flatten.ts';
export type { Pixels } from './pixels.ts';
export { resample, type ResampleFilter } from './resample.ts';
export { roundHalfEven } from './vips-weights.ts';
