import { cubic } from '@circlet/common/values';
import type { Tensor, Tensor1D, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import { type ImageShape, inputShapeProblems } from '../input-size.ts';
import { type Layer, parameterOf } from '../layers/layers.ts';
import { networkName, networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { ForwardContext, Initializer, Network, Stem, TensorOf } from '../network.ts';
import { ops, tf } from '../runtime.ts';

// Shapes: B = images, M = the tokens of all images, D = features, R = register tokens, G = the side of the stored grid
// of position embeddings. Parameters have timm's names, but q, k and v are separate layers.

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

type Settings = Required<VitOptions> & { readonly pretrainedImageSize: number; readonly dimension: number };

const NORMAL: Initializer = { kind: 'normal', standardDeviation: 0.02 };
const ZEROS: Initializer = { kind: 'constant', value: 0 };
const ONES: Initializer = { kind: 'constant', value: 1 };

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
  const { size, patchSize, inputShape, registers, pooling, dimension, recompute } = settings;
  const { depth } = SIZES[size];
  const numPatches = (inputShape[0] / patchSize) * (inputShape[1] / patchSize);
  const table = networkTable();
  const embed = tokenEmbedding(table, settings);
  const blocks = Array.from({ length: depth }, (_, index) => ({
    // The last block returns only the class token, unless the pooling needs its patch tokens.
    run: transformerBlock(table, `blocks.${index}`, settings, pooling !== 'class-and-mean' && index === depth - 1),
    isCheckpointed: recompute.includes(1 + Math.floor((4 * index) / depth)),
  }));
  const norm = layerNorm(table, 'norm', settings);

  const name = networkName(`vit-${size}-patch${patchSize}`, settings.widthMultiplier);
  const embeddingDimension = pooling === 'class' ? dimension : 2 * dimension;
  const runBlocks = (x_MD: Tensor2D, batch: number, context: ForwardContext, first: number, end: number): Tensor2D =>
    blocks.slice(first, end).reduce((x, { run, isCheckpointed }) => {
      return isCheckpointed && context.training ? ops.recomputed(() => run(x, batch, context)) : run(x, batch, context);
    }, x_MD);
  // An image's tokens are its class token, its registers and its patches, in this order.
  const meanPatch = (x_MD: Tensor2D, batch: number): Tensor2D =>
    ops.meanOfTokens(x_MD, batch, 1 + registers, numPatches);
  // The forward pass is split before block `cut`, which is at least depth / 2. `lower` returns the tokens that enter
  // that block, followed by the mean patch token for `class-and-middle`. `upper` turns those into the embeddings.
  const lower = (images_BHWC: Tensor4D, context: ForwardContext, cut: number): Tensor2D[] => {
    const [batch] = images_BHWC.shape;
    const middle = runBlocks(embed(images_BHWC, context), batch, context, 0, depth / 2);
    const tokens = runBlocks(middle, batch, context, depth / 2, cut);
    return pooling === 'class-and-middle' ? [tokens, meanPatch(norm(middle, context), batch)] : [tokens];
  };
  const upper = ([x_MD, ...middleMean]: Tensor2D[], batch: number, context: ForwardContext, cut: number): Tensor2D => {
    const tokens = norm(runBlocks(x_MD as Tensor2D, batch, context, cut, depth), context);
    // `tokens` is [M, D] for `class-and-mean`. Otherwise the last block has left only the class tokens, [B, D].
    if (pooling === 'class') return tokens;
    const isMean = pooling === 'class-and-mean';
    return tf.concat(isMean ? [classTokenOf(tokens, batch), meanPatch(tokens, batch)] : [tokens, ...middleMean], 1);
  };
  // The stem is the frozen lower layers, whose output training can cache as one row of S values for each image.
  const stem = (isFrozen: (parameter: string) => boolean): Stem | null => {
    const trained = table.parameters.map((spec) => spec.name).filter((parameter) => !isFrozen(parameter));
    // The parameters are listed in forward order, so the cut is at the block of the first trained one.
    const cut = Number(/^blocks\.(\d+)\./.exec(trained[0] ?? '')?.[1] ?? 0);
    const isMiddle = pooling === 'class-and-middle';
    // The middle mean passes through the final norm, so it can be cached only if that norm is frozen.
    if (cut < depth / 2 || (isMiddle && trained.some((parameter) => parameter.startsWith('norm.')))) return null;
    const tokensLength = (1 + registers + numPatches) * dimension;
    return {
      length: tokensLength + (isMiddle ? dimension : 0),
      forward(images_BHWC, context) {
        const rows = lower(images_BHWC, context, cut).map((part) => tf.reshape(part, [images_BHWC.shape[0], -1]));
        return ops.fp32(() => tf.concat(rows as Tensor2D[], 1));
      },
      finish(stem_BS, context) {
        const parts = isMiddle ? tf.split(stem_BS, [tokensLength, dimension], 1) : [stem_BS];
        const rows = parts.map((part) => tf.reshape(part, [-1, dimension]) as Tensor2D);
        return upper(rows, stem_BS.shape[0], context, cut);
      },
    };
  };
  const network = networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const embeddings_BD = upper(lower(images_BHWC, context, depth / 2), images_BHWC.shape[0], context, depth / 2);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
  return { ...network, stem };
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
  build: (options) => vit({ ...options, ...options.vit }),
});

/** Returns the length of a ViT's pooled output. */
export function vitFeatures(model: { readonly vit?: VitRecipe | undefined; readonly width: number }): number {
  const { size, pooling } = vitSchema.parse(model.vit ?? {});
  return SIZES[size].dimension * model.width * (pooling === 'class' ? 1 : 2);
}

/** Returns each image's first token, [B, D], as the mean of that one token. */
function classTokenOf(x_MD: Tensor2D, batch: number): Tensor2D {
  return ops.meanOfTokens(x_MD, batch, 0, 1);
}

/** Embeds the patches. Learned tokens and positions have the role `bias`, so weight decay treats them as biases. */
function tokenEmbedding(
  table: NetworkTable,
  { inputShape: [height, width, channels], patchSize, pretrainedImageSize, registers, dimension }: Settings,
): (images_BHWC: Tensor4D, context: ForwardContext) => Tensor2D {
  const side = pretrainedImageSize / patchSize;
  const filterShape = [patchSize, patchSize, channels, dimension];
  const filter = table.parameter('patch_embed.proj.weight', filterShape, 'weight', NORMAL);
  const bias = table.parameter('patch_embed.proj.bias', [dimension], 'bias', ZEROS);
  const classToken = table.parameter('cls_token', [1, 1, dimension], 'bias', NORMAL);
  const positions = table.parameter('pos_embed', [1, 1 + side * side, dimension], 'bias', NORMAL);
  const registerTokens =
    registers === 0 ? null : table.parameter('register_tokens', [1, registers, dimension], 'bias', NORMAL);
  // In transformers, only the models with registers resample their position embeddings with antialiasing.
  const resampling = (pixels: number): Tensor => tf.tensor2d(bicubicWeights(side, pixels / patchSize, registers > 0));
  return (images_BHWC, context) => {
    const filter_HWIO = parameterOf(context, filter) as Tensor4D;
    const convolved = ops.conv2d(images_BHWC, filter_HWIO, { stride: patchSize, padding: 0 });
    return ops.embedTokens(ops.biasAdd(convolved, parameterOf(context, bias) as Tensor1D), {
      classToken_11D: parameterOf(context, classToken),
      ...(registerTokens === null ? {} : { registers_1RD: parameterOf(context, registerTokens) }),
      positions: parameterOf(context, positions),
      rows_HG: resampling(height),
      columns_WG: resampling(width),
    });
  };
}

/**
 * A pre-norm block of attention and an MLP. The residual stream stays float32, as it does under PyTorch's autocast.
 * @param onlyClassToken The block returns [B, D], and skips the queries and the MLP of all other tokens.
 */
function transformerBlock(
  table: NetworkTable,
  path: string,
  settings: Settings,
  onlyClassToken: boolean,
): (x_MD: Tensor2D, batch: number, context: ForwardContext) => Tensor2D {
  const { dimension } = settings;
  const { numHeads } = SIZES[settings.size];
  const layerScale = (name: string): string | undefined => (settings.layerScale ? `${path}.${name}.gamma` : undefined);
  const norm1 = layerNorm(table, `${path}.norm1`, settings);
  // The queries carry attention's factor 1/√(head dimension).
  const query = linear(table, `${path}.attn.q`, dimension, dimension, Math.sqrt(numHeads / dimension));
  const key = linear(table, `${path}.attn.k`, dimension, dimension);
  const value = linear(table, `${path}.attn.v`, dimension, dimension);
  const project = linear(table, `${path}.attn.proj`, dimension, dimension, layerScale('ls1'));
  const norm2 = layerNorm(table, `${path}.norm2`, settings);
  const fc1 = linear(table, `${path}.mlp.fc1`, dimension, 4 * dimension);
  const fc2 = linear(table, `${path}.mlp.fc2`, 4 * dimension, dimension, layerScale('ls2'));
  const add = (branch: Tensor2D, x: Tensor2D): Tensor2D => ops.fp32(() => tf.add(branch, x));

  return (x_MD, batch, context) => {
    const queryTokens = (tokens: Tensor2D): Tensor2D => (onlyClassToken ? classTokenOf(tokens, batch) : tokens);
    const normalised_MD = norm1(x_MD, context);
    const queries = query(queryTokens(normalised_MD), context);
    const [keys, values] = [key(normalised_MD, context), value(normalised_MD, context)];
    const attended = ops.attention(queries, keys, values, { batch, numHeads });
    const x = add(project(attended, context), queryTokens(x_MD));
    return add(fc2(ops.gelu(fc1(norm2(x, context), context)), context), x);
  };
}

/**
 * Builds a linear layer whose outputs are scaled. Evaluation folds the scale into the weight and the bias.
 * @param scale A number, or the name for a parameter with a factor for each output (LayerScale). Default: none.
 */
function linear(
  table: NetworkTable,
  path: string,
  inFeatures: number,
  outFeatures: number,
  scale?: number | string,
): Layer<Tensor2D> {
  const weight = table.parameter(`${path}.weight`, [inFeatures, outFeatures], 'weight', NORMAL);
  const bias = table.parameter(`${path}.bias`, [outFeatures], 'bias', ZEROS);
  const apply = (x: Tensor2D, context: ForwardContext, names: readonly string[], factor?: Tensor): Tensor2D =>
    ops.linear(x, ...(names.map((name) => parameterOf(context, name)) as [Tensor2D, Tensor1D]), factor);
  if (scale === undefined) return (x, context) => apply(x, context, [weight, bias]);
  // `table.fold` declares a tensor that is precomputed for evaluation, and lists the tensors that it replaces.
  const gamma = typeof scale === 'string' ? [table.parameter(scale, [outFeatures], 'norm-scale', ONES)] : [];
  const scaleOf = (tensorOf: TensorOf): Tensor => (typeof scale === 'string' ? tensorOf(scale) : tf.scalar(scale));
  const fold = (name: string, shape: readonly number[]): string =>
    table.fold({ name: `${name}_scaled`, shape, value: (read) => tf.mul(read(name), scaleOf(read)) }, [name, ...gamma]);
  const folded = [fold(weight, [inFeatures, outFeatures]), fold(bias, [outFeatures])];
  return (x, context) =>
    context.folded === true
      ? apply(x, context, folded)
      : apply(
          x,
          context,
          [weight, bias],
          scaleOf((name) => parameterOf(context, name)),
        );
}

function layerNorm(table: NetworkTable, path: string, settings: Settings): Layer<Tensor2D> {
  const { dimension, layerNormEpsilon: epsilon } = settings;
  const scale = table.parameter(`${path}.weight`, [dimension], 'norm-scale', ONES);
  const offset = table.parameter(`${path}.bias`, [dimension], 'norm-offset', ZEROS);
  return (x, context) =>
    ops.layerNorm(x, parameterOf(context, scale) as Tensor1D, parameterOf(context, offset) as Tensor1D, epsilon);
}

/** Fills in the defaults of a ViT's options, and reports all invalid ones at once. */
function checkedSettings(options: VitOptions): Settings {
  const { size = 'small', patchSize = 14, inputShape = [224, 224, 3], layerScale = true, registers = 0 } = options;
  const { layerNormEpsilon = 1e-6, pooling = 'class', widthMultiplier = 1, recompute = [] } = options;
  const pretrainedImageSize = options.pretrainedImageSize ?? (patchSize === 14 ? 518 : 224);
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
  return { size, patchSize, inputShape, pretrainedImageSize, layerScale, registers, layerNormEpsilon, pooling, widthMultiplier, recompute, dimension }; // prettier-ignore
}

/**
 * Returns the matrix [outSize, inSize] that resamples one axis as PyTorch's `interpolate(mode='bicubic', align_corners=False)` does.
 *
 * Without antialiasing, the cubic has a = −0.75 and the edge is repeated. With it, PyTorch follows Pillow: a = −0.5, the filter
 * widens when it shrinks an axis, and the weights that fall inside the axis are scaled to a sum of 1.
 */
function bicubicWeights(inSize: number, outSize: number, antialias: boolean): number[][] {
  const ratio = inSize / outSize;
  return Array.from({ length: outSize }, (_, out) => {
    const centre = (out + 0.5) * ratio - 0.5;
    if (antialias) {
      const row = Array.from({ length: inSize }, (_, at) => cubic((at - centre) / Math.max(ratio, 1), -0.5));
      const total = row.reduce((sum, weight) => sum + weight);
      return row.map((weight) => weight / total);
    }
    const row = new Array<number>(inSize).fill(0);
    for (let at = Math.floor(centre) - 1; at <= Math.floor(centre) + 2; at += 1) {
      const inside = Math.min(Math.max(at, 0), inSize - 1);
      row[inside] = (row[inside] as number) + cubic(at - centre, -0.75);
    }
    return row;
  });
}
