import { fitPixels, type FitOptions, type Pixels, type ResizeKernel } from '@circlet/pixels';
import { MAX_INPUT_PIXELS } from './limits.ts';

/** The input size and preprocessing of an exported network, which are the same as in its training. */
export interface NetworkInput extends FitOptions {
  readonly height: number;
  readonly width: number;
  readonly channels: 1 | 3;
  /** Each channel's mean, which is subtracted from the pixels. */
  readonly mean: readonly number[];
  /** Each channel's standard deviation, by which the pixels are then divided. */
  readonly deviation: readonly number[];
  /** Whether the channels are reversed after that, because the network takes BGR. */
  readonly bgr?: boolean;
}

const KERNELS: readonly ResizeKernel[] = ['linear', 'cubic', 'lanczos3', 'pil-bilinear', 'pil-bicubic', 'pil-lanczos'];

/** Reads the preprocessing from an export's signature and metadata. @throws Error that names the malformed part */
export function networkInput(signature: unknown, metadata: unknown): NetworkInput {
  const [, height, width, channels] = shapeInSignature(signature, 'inputs', 'images');
  if (!isDimension(height) || !isDimension(width) || (channels !== 1 && channels !== 3)) {
    throw new Error('a signature without images of [N, height, width, channels]');
  }
  if (height * width > MAX_INPUT_PIXELS) throw new Error(`images of ${height} × ${width}`);
  const field = (key: string): string => {
    const text = fieldsOf(metadata)[`circlet.${key}`];
    return typeof text === 'string' ? text : '';
  };
  const [kernel, fit] = [KERNELS.find((name) => name === field('kernel')), field('fit')];
  if (kernel === undefined || (fit !== 'fill' && fit !== 'cover')) {
    throw new Error(`a resize by '${field('kernel')}' and '${field('fit')}'`);
  }
  const [mean, deviation] = [parsePerChannel(field('mean'), channels), parsePerChannel(field('deviation'), channels)];
  if (mean === null || deviation === null || deviation.some((value) => value <= 0)) {
    throw new Error(`a normalization by '${field('mean')}' and '${field('deviation')}'`);
  }
  const input: NetworkInput = {
    height,
    width,
    channels,
    kernel,
    fit,
    mean,
    deviation,
    ...(field('bgr') === 'true' && { bgr: true }),
  };
  if (field('cropFraction') === '') return input;
  const cropFraction = Number(field('cropFraction'));
  if (!(cropFraction >= 0.5 && cropFraction <= 1)) throw new Error(`a crop fraction of '${field('cropFraction')}'`);
  return { ...input, cropFraction };
}

/** Resizes and crops an image to the network's [height, width, channels], without normalizing it. */
export function inputPixels(image: Pixels, input: NetworkInput): Pixels {
  return fitPixels(image, /* shape */ input, /* options */ input);
}

/** Writes an image's normalized pixels into a batch, from `offset` on. */
export function normalizeInto(batch: Float32Array, offset: number, { values }: Pixels, input: NetworkInput): void {
  const { channels, mean, deviation, bgr } = input;
  for (let at = 0; at < values.length; at++) {
    const channel = at % channels;
    // The pixel starts at `at - channel`, and the reversed channel is `channels - 1 - channel`.
    const place = bgr === true ? at + channels - 1 - 2 * channel : at;
    batch[offset + place] = ((values[at] as number) - (mean[channel] as number)) / (deviation[channel] as number);
  }
}

/** Returns the shape of a tensor in the signature, starting with the batch dimension. */
export function shapeInSignature(signature: unknown, side: 'inputs' | 'outputs', name: string): readonly unknown[] {
  const { dim } = fieldsOf(fieldsOf(fieldsOf(fieldsOf(signature)[side])[name])['tensorShape']);
  return Array.isArray(dim) ? dim.map((side) => Number(fieldsOf(side)['size'])) : [];
}

export function isDimension(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) > 0;
}

/** Parses one number for all channels or one for each. Returns null for anything else. */
function parsePerChannel(text: string, channels: number): readonly number[] | null {
  const numbers = text.split(',').map(Number);
  if (text === '' || numbers.some((value) => !Number.isFinite(value))) return null;
  if (numbers.length === channels) return numbers;
  return numbers.length === 1 ? Array.from({ length: channels }, () => numbers[0] as number) : null;
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}
