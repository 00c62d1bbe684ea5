import { isRecord, readable } from '@circlet/common';
import type { DataRecipe, ModelRecipe } from '@circlet/recipe';
import * as z from 'zod';
import { scalePixels } from '../../cluster/settings/recipe-overrides.ts';

/** A pretrained network's preprocessing in a recipe's terms: `fill` stretches, `cover` crops. */
export interface Preprocessing extends Pick<DataRecipe, 'resize' | 'normalization'> {
  readonly inputShape: ModelRecipe['inputShape'];
}

/** This callback receives each setting that a recipe cannot express, such as `resample is 0`. */
export type OnProblem = (problem: string) => void;

const side = z.int().positive();
const forAllChannels = z.union([z.number(), z.tuple([z.number()]).transform(([value]) => value)]);
const perChannel = z.union([z.array(z.number()).length(3), forAllChannels.transform((value) => [value, value, value])]);
const rectangle = z.object({ height: side, width: side });

const timmSchema = z.object({
  input_size: z.tuple([z.literal([1, 3]), side, side]),
  interpolation: z.enum(['bilinear', 'bicubic', 'lanczos']).default('bicubic'),
  crop_pct: z.number().min(0.5).max(1).default(0.875),
  crop_mode: z.enum(['center', 'squash']).default('center'),
  mean: perChannel,
  std: perChannel,
});

const openClipSchema = z.object({
  size: z.union([side.transform((height) => [height, height] as const), z.tuple([side, side])]).default([224, 224]),
  mode: z.literal('RGB').optional(),
  interpolation: z.enum(['bilinear', 'bicubic']).default('bicubic'),
  resize_mode: z.enum(['shortest', 'squash']).default('shortest'),
  mean: perChannel.default([0.48145466, 0.4578275, 0.40821073]),
  std: perChannel.default([0.26862954, 0.26130258, 0.27577711]),
});

const transformersSchema = z.object({
  image_processor_type: z.string().optional(),
  feature_extractor_type: z.string().optional(),
  do_resize: z.boolean().default(true),
  size: z.union([side, z.object({ shortest_edge: side }), rectangle]).optional(),
  default_to_square: z.boolean().nullish(),
  resample: z.literal([1, 2, 3]).optional(),
  do_center_crop: z.boolean().nullish(),
  crop_size: z.union([side.transform((height) => ({ height, width: height })), rectangle]).nullish(),
  crop_pct: z.number().min(0.5).max(1).nullish(),
  do_rescale: z.boolean().default(true),
  rescale_factor: z
    .number()
    .positive()
    .default(1 / 255),
  do_normalize: z.boolean().default(true),
  do_flip_channel_order: z.boolean().optional(),
  do_flip_channels: z.boolean().optional(),
  rescale_offset: z.boolean().default(false),
  include_top: z.boolean().optional(),
  image_mean: perChannel.nullish(),
  image_std: perChannel.nullish(),
});

type TransformersConfig = z.output<typeof transformersSchema>;

/** These steps of a processor change nothing that an embedding depends on. */
const HARMLESS_STEPS = ['do_convert_rgb', 'do_reduce_labels', 'do_convert_annotations'];

/** These processors take a single `size` for the shorter side. The others take it for a square. */
const KEEPS_ASPECT = /^(bit|(chinese_?)?clip|convnext|dinov2|levit|mobile|poolformer|resnet|vit_?hybrid)/i;
const CROPS_BY_DEFAULT = /^(bit|dinov2|clip|deit|levit|mobile|poolformer)/i;
const BILINEAR_BY_DEFAULT = /^(vit|mobile)/i;
const DEFAULT_SIZE = { height: 224, width: 224 };

/** These are PIL's numbers for its filters. */
const PIL_KERNELS = { 1: 'pil-lanczos', 2: 'pil-bilinear', 3: 'pil-bicubic' } as const;
const PIL_BILINEAR = 2;
const PIL_BICUBIC = 3;
/** From this size on, transformers' ConvNext processor stretches an image instead of cropping it. */
const CONVNEXT_STRETCH_SIZE = 384;

/** Returns ImageNet's normalization, for the whole picture. Grey images get the mean over its channels. */
export function imageNetPreprocessing(channels: 1 | 3): Preprocessing {
  return {
    inputShape: [224, 224, channels],
    resize: { kernel: 'pil-bilinear', fit: 'fill', shrinkOnLoad: true },
    normalization:
      channels === 1 ? inPixels([0.449], [0.226], 255) : inPixels([0.485, 0.456, 0.406], [0.229, 0.224, 0.225], 255),
  };
}

/** Returns the preprocessing of a network that scales its own input, and takes pixels from 0 to `white`. */
export function unnormalized(base: Preprocessing, white: number): Preprocessing {
  return { ...base, normalization: { ...base.normalization, ...inPixels([0], [1], 255 / white) } };
}

/** Returns the same preprocessing for a network that takes grey images, which get the mean over the channels. */
export function inGrey({ normalization, ...rest }: Preprocessing): Preprocessing {
  const average = (values: readonly number[]): number[] => [values.reduce((sum, each) => sum + each) / values.length];
  return { ...rest, normalization: inPixels(average(normalization.mean), average(normalization.deviation), 1) };
}

/** Reports each key that the schema refuses, and reads the others. Returns undefined if an essential one is among them. */
function parseKeys<Config>(schema: z.ZodType<Config>, value: unknown, onProblem: OnProblem): Config | undefined {
  if (!isRecord(value)) return undefined;
  const refused = new Set(schema.safeParse(value).error?.issues.map(({ path }) => String(path[0])));
  for (const key of refused) onProblem(`${key} is ${readable(JSON.stringify(value[key]) ?? 'missing', 100)}`);
  return schema.safeParse(Object.fromEntries(Object.entries(value).filter(([key]) => !refused.has(key)))).data;
}

/** Converts OpenCLIP's open_clip_config.json, or its `preprocess_cfg` alone. */
export function openClipPreprocessing(file: Record<string, unknown>, onProblem: OnProblem): Preprocessing | null {
  const model = file['model_cfg'];
  const isPreprocessCfgAlone = model === undefined;
  const { preprocess_cfg: keys = isPreprocessCfgAlone ? file : {} } = file;
  const size = isRecord(model) && isRecord(model['vision_cfg']) ? model['vision_cfg']['image_size'] : undefined;
  const config = parseKeys(openClipSchema, { size, ...(keys as object) }, onProblem);
  if (config === undefined) return null;
  const fit = config.resize_mode === 'squash' ? 'fill' : 'cover';
  return {
    inputShape: [...config.size, 3],
    resize: { kernel: `pil-${config.interpolation}`, fit, cropFraction: 1, shrinkOnLoad: true },
    normalization: inPixels(config.mean, config.std, 255),
  };
}

/** Converts timm's `pretrained_cfg`. Returns null if it lacks the size or the normalization. */
export function timmPreprocessing(pretrainedCfg: unknown, onProblem: OnProblem): Preprocessing | null {
  const config = parseKeys(timmSchema, pretrainedCfg, onProblem);
  if (config === undefined) return null;
  const { input_size: size_CHW, interpolation, crop_mode: mode, crop_pct: cropFraction } = config;
  const fit = mode === 'center' ? 'cover' : 'fill';
  return {
    inputShape: [size_CHW[1], size_CHW[2], 3],
    resize: { kernel: `pil-${interpolation}`, fit, cropFraction, shrinkOnLoad: true },
    normalization: inPixels(config.mean, config.std, 255),
  };
}

/** Converts the preprocessor_config.json of transformers. Returns null if it does not state the normalization. */
export function transformersPreprocessing(
  file: unknown,
  modelType: unknown,
  onProblem: OnProblem,
): Preprocessing | null {
  const config = parseKeys(transformersSchema, file, onProblem);
  if (config === undefined) return null;
  for (const [key, value] of Object.entries(file as object)) {
    const isUnknown = key.startsWith('do_') && !(key in transformersSchema.shape) && !HARMLESS_STEPS.includes(key);
    if (isUnknown && value === true) onProblem(`${readable(key, 100)} is true`);
  }
  // The processor's class decides the defaults, and whether a single number means a square or the shorter side.
  const processor =
    config.image_processor_type ?? config.feature_extractor_type ?? (typeof modelType === 'string' ? modelType : '');
  const { height, width, fit, cropFraction } = transformersGeometry(config, processor, onProblem);
  const normalization = transformersNormalization(config, processor, onProblem);
  if (normalization === null) return null;
  const kernel = PIL_KERNELS[config.resample ?? (BILINEAR_BY_DEFAULT.test(processor) ? PIL_BILINEAR : PIL_BICUBIC)];
  return { inputShape: [height, width, 3], resize: { kernel, fit, cropFraction, shrinkOnLoad: true }, normalization };
}

/**
 * A processor resizes to `size`, and may then crop the centre to `crop_size`. DINOv2's resizes the shorter side to 256
 * and crops to 224, which becomes a 224×224 input with the fit `cover` and a `cropFraction` of 224 / 256.
 */
function transformersGeometry(
  config: TransformersConfig,
  processor: string,
  onProblem: OnProblem,
): { height: number; width: number; fit: 'fill' | 'cover'; cropFraction: number } {
  // ConvNext's processor, which ResNets use too, ignores `do_center_crop` and crops by `crop_pct` below.
  const isConvNext = /^(convnext|resnet)/i.test(processor);
  const hasCenterCrop = !isConvNext && (config.do_center_crop ?? CROPS_BY_DEFAULT.test(processor));

  if (config.size === undefined && config.do_resize) onProblem('size is missing');
  const keepsAspectByDefault = processor === '' ? hasCenterCrop : KEEPS_ASPECT.test(processor);
  const numberMeansSquare = config.default_to_square ?? !keepsAspectByDefault;
  const resized = parseSize(config.size ?? config.crop_size ?? DEFAULT_SIZE, numberMeansSquare);
  const isStretched = resized.kind !== 'shorter side' || (isConvNext && resized.height >= CONVNEXT_STRETCH_SIZE);

  // A network has one input size, so Circlet always resizes, and then stretches or crops.
  if (!isStretched && !hasCenterCrop && !isConvNext)
    onProblem('size is a shorter side, and do_center_crop is not true');
  if (!config.do_resize && hasCenterCrop) onProblem('do_resize is false, and do_center_crop is true');
  const { height, width } = hasCenterCrop ? (config.crop_size ?? DEFAULT_SIZE) : resized;

  let cropFraction = height / resized.height;
  const isPoolFormer = /^poolformer/i.test(processor);
  // These processors resize to `size / crop_pct` instead, and crop to `size`.
  if ((isConvNext && !isStretched) || isPoolFormer || /^levit/i.test(processor)) {
    if (resized.kind === 'rectangle') onProblem('size is not a shorter side');
    cropFraction = config.crop_pct ?? (isPoolFormer ? 0.9 : 0.875);
  }
  if (cropFraction < 0.5 || cropFraction > 1) {
    onProblem(`crop_size is ${height} for a size of ${resized.height}`);
    cropFraction = 1;
  }
  return { height, width, fit: isStretched ? 'fill' : 'cover', cropFraction };
}

function parseSize(
  size: NonNullable<TransformersConfig['size']>,
  numberMeansSquare: boolean,
): { kind: 'square' | 'shorter side' | 'rectangle'; height: number; width: number } {
  if (typeof size === 'number')
    return { kind: numberMeansSquare ? 'square' : 'shorter side', height: size, width: size };
  if ('shortest_edge' in size) return { kind: 'shorter side', height: size.shortest_edge, width: size.shortest_edge };
  return { kind: 'rectangle', ...size };
}

/** Folds a processor's (pixel × rescale_factor − image_mean) / image_std into one mean and deviation. */
function transformersNormalization(
  config: TransformersConfig,
  processor: string,
  onProblem: OnProblem,
): Preprocessing['normalization'] | null {
  const isMobileVit = /^mobilevit/i.test(processor);
  // MobileViT's processor has no normalization.
  const normalizes = config.do_normalize && !isMobileVit;
  const [mean, std] = normalizes ? [config.image_mean, config.image_std] : [[0], [1]];
  if (mean == null || std == null) {
    onProblem(`${mean == null ? 'image_mean' : 'image_std'} is missing`);
    return null;
  }
  // EfficientNet's processor subtracts 1 after rescaling, and for `include_top` divides by the std once more.
  const offset = config.do_rescale && config.rescale_offset ? 1 : 0;
  const secondStd = (config.include_top ?? /^efficientnet/i.test(processor)) ? config.image_std : null;
  const normalization = inPixels(
    mean.map((value) => value + offset),
    secondStd?.map((value, channel) => value * (std[channel] ?? 1)) ?? std,
    config.do_rescale ? 1 / config.rescale_factor : 1,
  );
  const isBgr = config.do_flip_channel_order ?? config.do_flip_channels ?? isMobileVit;
  return isBgr ? { ...normalization, bgr: true } : normalization;
}

/** Returns an {@link OnProblem} that warns. @param where - The file or the metadata entry. */
export function warnOfProblem(where: string, log: (level: 'warn', text: string) => void): OnProblem {
  return (problem) =>
    log(
      'warn',
      `Circlet cannot follow all of ${where}, because ${problem}. Images may be prepared otherwise than the model expects, so check data.resize and data.normalization in the recipe.`,
    );
}

/** Rescales a mean and std to pixels from 0 to 255. `unit` is the pixel value that the source maps to 1. */
function inPixels(mean: readonly number[], std: readonly number[], unit: number): Preprocessing['normalization'] {
  return { mean: scalePixels(mean, unit), deviation: scalePixels(std, unit) };
}
