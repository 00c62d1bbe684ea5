export {
  centerCrop,
  fitPixels,
  type FitOptions,
  pilResizedSize,
  type ResizeKernel,
  sizeBeforeCrop,
} from './fit-pixels.ts';
export { initialSum, type Neighbours, type PixelLoops, type Taps } from './loops.ts';
export { resample, type ResampleFilter } from './resample.ts';
export { roundHalfEven } from './vips-weights.ts';
export { flatten, luma, type Pixels, toChannels } from './pixels.ts';
