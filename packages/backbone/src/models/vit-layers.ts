import { cubic } from '@circlet/common/values';
import type { Tensor, Tensor1D, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import type { ImageShape } from '../input-size.ts';
import { type Layer, parameterOf } from '../layers/layers.ts';
import type { NetworkTable } from '../network-table.ts';
import type { ForwardContext, Initializer, TensorOf } from '../network.ts';
import { ops, tf } from '../runtime.ts';

// These are the layers of a Vision Transformer. Each registers its parameters in `table`, and returns its forward pass.
// Shapes: B = images, M = the tokens of all images, D = features, R = register tokens, G = the side of the stored grid
// of position embeddings. Parameters have timm's names, but q, k and v are separate layers.

export interface LayerSettings {
  readonly inputShape: ImageShape;
  readonly patchSize: number;
  /** The image side in pixels that the position embeddings are stored for. */
  readonly pretrainedImageSize: number;
  readonly registers: number;
  readonly dimension: number;
  readonly numHeads: number;
  readonly layerScale: boolean;
  readonly layerNormEpsilon: number;
}

const NORMAL: Initializer = { kind: 'normal', standardDeviation: 0.02 };
const ZEROS: Initializer = { kind: 'constant', value: 0 };
const ONES: Initializer = { kind: 'constant', value: 1 };

/** Returns each image's first token, [B, D], as the mean of that one token. */
export function classTokenOf(x_MD: Tensor2D, batch: number): Tensor2D {
  return ops.meanOfTokens(x_MD, batch, /* first */ 0, /* count */ 1);
}

/** Embeds the patches. Learned tokens and positions have the role `bias`, so weight decay treats them as biases. */
export function tokenEmbedding(
  table: NetworkTable,
  { inputShape: [height, width, channels], patchSize, pretrainedImageSize, registers, dimension }: LayerSettings,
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
      // These two matrices resize the stored G × G position embeddings to the image's H × W patches.
      rows_HG: resampling(height),
      columns_WG: resampling(width),
    });
  };
}

/**
 * A pre-norm block of attention and an MLP. The residual stream stays float32, as it does under PyTorch's autocast.
 * @param onlyClassToken The block returns [B, D], and skips the queries and the MLP of all other tokens.
 */
export function transformerBlock(
  table: NetworkTable,
  path: string,
  settings: LayerSettings,
  onlyClassToken: boolean,
): (x_MD: Tensor2D, batch: number, context: ForwardContext) => Tensor2D {
  const { dimension, numHeads } = settings;
  const layerScale = (name: string): OutputScale | undefined =>
    settings.layerScale ? { parameter: `${path}.${name}.gamma` } : undefined;
  const norm1 = layerNorm(table, `${path}.norm1`, settings);
  // The queries carry attention's factor 1/√(head dimension).
  const query = linear(table, `${path}.attn.q`, dimension, dimension, { constant: Math.sqrt(numHeads / dimension) });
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

/** A factor on a layer's outputs: a constant, or the name of a learned vector (LayerScale). */
type OutputScale = { readonly constant: number } | { readonly parameter: string };

/** Builds the layer (x · weight + bias) × scale. */
function linear(
  table: NetworkTable,
  path: string,
  inFeatures: number,
  outFeatures: number,
  scale?: OutputScale,
): Layer<Tensor2D> {
  const weight = table.parameter(`${path}.weight`, [inFeatures, outFeatures], 'weight', NORMAL);
  const bias = table.parameter(`${path}.bias`, [outFeatures], 'bias', ZEROS);
  const apply = (
    x: Tensor2D,
    context: ForwardContext,
    weightName: string,
    biasName: string,
    factor?: Tensor,
  ): Tensor2D =>
    ops.linear(x, parameterOf(context, weightName) as Tensor2D, parameterOf(context, biasName) as Tensor1D, factor);
  if (scale === undefined) return (x, context) => apply(x, context, weight, bias);

  if ('parameter' in scale) table.parameter(scale.parameter, [outFeatures], 'norm-scale', ONES);
  // Evaluation (`context.folded`) reads a weight and a bias that are already multiplied by the scale.
  const foldedWeight = foldScale(table, weight, [inFeatures, outFeatures], scale);
  const foldedBias = foldScale(table, bias, [outFeatures], scale);
  return (x, context) => {
    if (context.folded === true) return apply(x, context, foldedWeight, foldedBias);
    const factor = scaleTensor(scale, (name) => parameterOf(context, name));
    return apply(x, context, weight, bias, factor);
  };
}

/** Registers the product of a parameter and the scale, which evaluation precomputes. It returns the product's name. */
function foldScale(table: NetworkTable, name: string, shape: readonly number[], scale: OutputScale): string {
  const value = (read: TensorOf): Tensor => tf.mul(read(name), scaleTensor(scale, read));
  const replaced = 'parameter' in scale ? [name, scale.parameter] : [name];
  return table.fold({ name: `${name}_scaled`, shape, value }, replaced);
}

function scaleTensor(scale: OutputScale, read: TensorOf): Tensor {
  return 'parameter' in scale ? read(scale.parameter) : tf.scalar(scale.constant);
}

export function layerNorm(table: NetworkTable, path: string, settings: LayerSettings): Layer<Tensor2D> {
  const { dimension, layerNormEpsilon: epsilon } = settings;
  const scale = table.parameter(`${path}.weight`, [dimension], 'norm-scale', ONES);
  const offset = table.parameter(`${path}.bias`, [dimension], 'norm-offset', ZEROS);
  return (x, context) =>
    ops.layerNorm(x, parameterOf(context, scale) as Tensor1D, parameterOf(context, offset) as Tensor1D, epsilon);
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
