import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import { type ImageShape, inputShapeProblems } from '../input-size.ts';
import { networkName, networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { ForwardContext, Network, Stem } from '../network.ts';
import { ops, tf } from '../runtime.ts';
import { classTokenOf, layerNorm, type LayerSettings, tokenEmbedding, transformerBlock } from './vit-layers.ts';

// Shapes: B = images, M = the tokens of all images, D = features, S = the cached values of one image.

const SIZES = {
  tiny: { dimension: 192, depth: 12, numHeads: 3 },
  small: { dimension: 384, depth: 12, numHeads: 6 },
  base: { dimension: 768, depth: 12, numHeads: 12 },
  large: { dimension: 1024, depth: 24, numHeads: 16 },
} as const;

const POOLINGS = ['class', 'class-and-mean', 'class-and-middle'] as const;

/** The defaults describe DINOv2 ViT-S/14. */
export interface VitOptions {
  /** Tiny, small, base and large have 192, 384, 768 and 1,024 features. Default: small. */
  readonly size?: keyof typeof SIZES;
  /** The side of a patch in pixels. Default: 14. */
  readonly patchSize?: number;
  /** [height, width, channels]. The patch size must divide the height and the width. Default: [224, 224, 3]. */
  readonly inputShape?: ImageShape;
  /** The image side in pixels that the position embeddings are stored for. Default (null): 518 with patches of 14, otherwise 224. */
  readonly pretrainedImageSize?: number | null;
  /** Whether each residual branch ends in a learned factor for each feature. Default: true. */
  readonly layerScale?: boolean;
  /** The number of register tokens. Default: 0. */
  readonly registers?: number;
  /** Default: 1e-6. */
  readonly layerNormEpsilon?: number;
  /**
   * `class-and-mean` appends the mean of the patch tokens to the class token, which doubles the dimension.
   * `class-and-middle` takes that mean after half of the blocks, where it still describes texture. Default: `class`.
   */
  readonly pooling?: (typeof POOLINGS)[number];
  /** A factor on the number of features. The number of heads stays. Default: 1. */
  readonly widthMultiplier?: number;
  /** The stages that use activation checkpointing. Each of stages 1 to 4 is a quarter of the blocks. Default: none. */
  readonly recompute?: readonly number[];
}

type Settings = Required<VitOptions> & LayerSettings;

/**
 * The Vision Transformer (Dosovitskiy et al., ICLR 2021), with DINOv2's LayerScale and register tokens as options.
 * The embedding is the class token after the final LayerNorm, so pretrained weights leave no layer random.
 *
 * @example
 * vit(); // facebook/dinov2-small
 * vit({ size: 'base', patchSize: 16, layerScale: false, layerNormEpsilon: 1e-12 }); // google/vit-base-patch16-224
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function vit(options: VitOptions = {}): Network {
  const settings = checkedSettings(options);
  const { size, patchSize, inputShape, pooling, dimension } = settings;
  const table = networkTable();
  const encoder = buildEncoder(table, settings);
  const name = networkName(`vit-${size}-patch${patchSize}`, settings.widthMultiplier);
  const embeddingDimension = pooling === 'class' ? dimension : 2 * dimension;
  const network = networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const cut = SIZES[size].depth / 2; // This pass runs both halves. The encoder is split only for `stem` below.
    const hidden = encoder.runUpTo(cut, images_BHWC, context);
    const embeddings_BD = encoder.runFrom(cut, hidden, images_BHWC.shape[0], context);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
  // The stem is the frozen lower blocks, whose output training can compute once for each image and cache.
  const stem = (isFrozen: (parameter: string) => boolean): Stem | null => {
    const trained = table.parameters.map((spec) => spec.name).filter((parameter) => !isFrozen(parameter));
    return frozenStem(encoder, settings, trained);
  };
  return { ...network, stem };
}

/**
 * The forward pass comes in two parts, so that training can cache the output of frozen blocks. If blocks 0 to 7 are
 * frozen, `runUpTo(8)` runs once for each image, and `runFrom(8)` in every step. `cut` is at least half the depth.
 */
interface Encoder {
  readonly tokensPerImage: number;
  runUpTo(cut: number, images_BHWC: Tensor4D, context: ForwardContext): HiddenState;
  /** Returns the embeddings. */
  runFrom(cut: number, hidden: HiddenState, batch: number, context: ForwardContext): Tensor2D;
}

/** The tokens that enter block `cut`. The pooling `class-and-middle` adds the mean patch token at half the depth. */
type HiddenState = [tokens_MD: Tensor2D] | [tokens_MD: Tensor2D, middleMean_BD: Tensor2D];

function buildEncoder(table: NetworkTable, settings: Settings): Encoder {
  const { patchSize, inputShape, registers, pooling, recompute } = settings;
  const { depth } = SIZES[settings.size];
  const embed = tokenEmbedding(table, settings);
  const blocks = Array.from({ length: depth }, (_, index) => {
    const onlyClassToken = index === depth - 1 && pooling !== 'class-and-mean';
    const run = transformerBlock(table, `blocks.${index}`, settings, onlyClassToken);
    const stage = 1 + Math.floor((4 * index) / depth);
    return { run, isCheckpointed: recompute.includes(stage) };
  });
  const norm = layerNorm(table, 'norm', settings);

  const runBlocks = (x_MD: Tensor2D, batch: number, context: ForwardContext, first: number, end: number): Tensor2D =>
    blocks.slice(first, end).reduce((x, { run, isCheckpointed }) => {
      return isCheckpointed && context.training ? ops.recomputed(() => run(x, batch, context)) : run(x, batch, context);
    }, x_MD);
  // An image's tokens are its class token, its registers and its patches, in this order.
  const firstPatch = 1 + registers;
  const numPatches = (inputShape[0] / patchSize) * (inputShape[1] / patchSize);
  const meanPatch = (x_MD: Tensor2D, batch: number): Tensor2D => ops.meanOfTokens(x_MD, batch, firstPatch, numPatches);

  return {
    tokensPerImage: firstPatch + numPatches,
    runUpTo(cut, images_BHWC, context) {
      const [batch] = images_BHWC.shape;
      const middle_MD = runBlocks(embed(images_BHWC, context), batch, context, 0, depth / 2);
      const tokens_MD = runBlocks(middle_MD, batch, context, depth / 2, cut);
      return pooling === 'class-and-middle' ? [tokens_MD, meanPatch(norm(middle_MD, context), batch)] : [tokens_MD];
    },
    runFrom(cut, [tokens_MD, middleMean_BD], batch, context) {
      const output = norm(runBlocks(tokens_MD, batch, context, cut, depth), context);
      if (pooling === 'class-and-mean') return tf.concat([classTokenOf(output, batch), meanPatch(output, batch)], 1);
      // For the other poolings, the last block has returned only the class tokens, [B, D].
      return middleMean_BD === undefined ? output : tf.concat([output, middleMean_BD], 1);
    },
  };
}

/**
 * Cuts the network before its first trained block, or returns null if too little is frozen. The cache holds an image's
 * hidden state as one flat row, which `forward` packs and `finish` unpacks.
 *
 * @param trained The names of the trained parameters, in forward order.
 */
function frozenStem(encoder: Encoder, { size, pooling, dimension }: Settings, trained: readonly string[]): Stem | null {
  const firstTrainedBlock = /^blocks\.(\d+)\./.exec(trained[0] ?? '');
  if (firstTrainedBlock === null) return null;
  const cut = Number(firstTrainedBlock[1]);
  if (cut < SIZES[size].depth / 2) return null;
  const hasMiddleMean = pooling === 'class-and-middle';
  // The middle mean passes through the final norm, so it can be cached only if that norm is frozen.
  if (hasMiddleMean && trained.some((parameter) => parameter.startsWith('norm.'))) return null;
  const tokensLength = encoder.tokensPerImage * dimension;
  return {
    length: tokensLength + (hasMiddleMean ? dimension : 0),
    forward(images_BHWC, context) {
      const hidden = encoder.runUpTo(cut, images_BHWC, context);
      const rows = hidden.map((part) => tf.reshape(part, [images_BHWC.shape[0], -1]));
      return ops.fp32(() => tf.concat(rows as Tensor2D[], 1));
    },
    finish(stem_BS, context) {
      const parts = hasMiddleMean ? tf.split(stem_BS, [tokensLength, dimension], 1) : [stem_BS];
      const hidden = parts.map((part) => tf.reshape(part, [-1, dimension]) as Tensor2D);
      return encoder.runFrom(cut, hidden as HiddenState, stem_BS.shape[0], context);
    },
  };
}

/** The keys of a recipe's `model.vit`. */
export type VitRecipe = Required<Omit<VitOptions, 'inputShape' | 'widthMultiplier' | 'recompute'>>;

const vitSchema: z.ZodType<VitRecipe> = z.strictObject({
  size: z
    .enum(['tiny', 'small', 'base', 'large'])
    .default('small')
    .describe('The size of the ViT: 192, 384, 768 or 1,024 features, in 12 blocks (large: 24).'),
  patchSize: z
    .int()
    .positive()
    .default(14)
    .describe('The side of a patch in pixels. It must divide the height and the width of model.inputShape.'),
  pretrainedImageSize: z
    .int()
    .positive()
    .nullable()
    .default(null)
    .describe(
      'The image side in pixels that the position embeddings are stored for. They are interpolated to model.inputShape. null means 518 with patches of 14, as in DINOv2, and otherwise 224.',
    ),
  layerScale: z
    .boolean()
    .default(true)
    .describe('Whether the blocks have LayerScale. DINOv2 has it, and the original ViT does not.'),
  registers: z.int().min(0).default(0).describe('The number of register tokens. DINOv2 with registers has 4.'),
  layerNormEpsilon: z
    .number()
    .positive()
    .default(1e-6)
    .describe('The epsilon of every LayerNorm. DINOv2 and timm use 1e-6, and Google’s ViTs in transformers use 1e-12.'),
  pooling: z
    .enum(POOLINGS)
    .default('class')
    .describe(
      'The embedding is the class token, or the class token followed by the mean of the patch tokens, which is twice as long. class-and-middle takes that mean after half of the blocks.',
    ),
});

export const vitBackbone: BuiltInBackbone = defineBuiltIn({
  name: 'vit',
  options: {
    vit: vitSchema.optional().describe('The options of the backbone vit. The defaults describe DINOv2 ViT-S/14.'),
  },
  weights: { names: 'transformers' },
  build: ({ inputShape, widthMultiplier, recompute, vit: own }) =>
    vit({ inputShape, widthMultiplier, recompute, ...own }),
});

/** Returns the length of a ViT's pooled output. */
export function vitFeatures(model: { readonly vit?: VitRecipe | undefined; readonly width: number }): number {
  const { size, pooling } = vitSchema.parse(model.vit ?? {});
  return SIZES[size].dimension * model.width * (pooling === 'class' ? 1 : 2);
}

/** Fills in the defaults of a ViT's options, and reports all invalid ones at once. */
function checkedSettings(options: VitOptions): Settings {
  const { size = 'small', patchSize = 14, inputShape = [224, 224, 3], layerScale = true, registers = 0 } = options;
  const { layerNormEpsilon = 1e-6, pooling = 'class', widthMultiplier = 1, recompute = [] } = options;
  const pretrainedImageSize = options.pretrainedImageSize ?? (patchSize === 14 ? 518 : 224);
  const settings = { size, patchSize, inputShape, pretrainedImageSize, layerScale, registers, layerNormEpsilon, pooling, widthMultiplier, recompute }; // prettier-ignore
  warnOfUnknownOptions('vit', options, settings);
  if (!Object.hasOwn(SIZES, size)) {
    throw new BackboneOptionsError('vit', [`size must be tiny, small, base or large, got ${size}`]);
  }
  const { numHeads } = SIZES[size];
  const dimension = SIZES[size].dimension * widthMultiplier;
  const isCount = (value: number): boolean => Number.isInteger(value) && value > 0;
  const [height, width] = inputShape;
  const nearest = (pixels: number): number => Math.max(1, Math.round(pixels / patchSize)) * patchSize;
  const problems = inputShapeProblems(inputShape, 1);
  const check = (holds: boolean, problem: string): void => {
    if (!holds) problems.push(problem);
  };
  check(isCount(patchSize), `patchSize must be a positive integer, got ${patchSize}`);
  if (problems.length === 0) {
    check(
      height % patchSize === 0 && width % patchSize === 0,
      `patchSize ${patchSize} does not divide the inputShape ${height}×${width}. Use ${nearest(height)}×${nearest(width)}`,
    );
    check(
      isCount(pretrainedImageSize / patchSize),
      `pretrainedImageSize must be a multiple of patchSize ${patchSize}, got ${pretrainedImageSize}`,
    );
  }
  check(registers === 0 || isCount(registers), `registers must be an integer of at least 0, got ${registers}`);
  check(layerNormEpsilon > 0, `layerNormEpsilon must be above 0, got ${layerNormEpsilon}`);
  check(POOLINGS.includes(pooling), `pooling must be one of ${POOLINGS.join(', ')}, got ${pooling}`);
  check(
    isCount(dimension / numHeads),
    `widthMultiplier must give each of the ${numHeads} heads an integer number of features (1, 0.5, 0.25 …), got ${widthMultiplier}`,
  );
  check(
    recompute.every((stage) => [1, 2, 3, 4].includes(stage)),
    `recompute must name stages from 1 to 4, got ${recompute.join(', ')}`,
  );
  if (problems.length > 0) throw new BackboneOptionsError('vit', problems);
  return { ...settings, dimension, numHeads };
}
