import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Tensor2D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import type { ImageShape } from '../input-size.ts';
import { convBatchNorm } from '../layers/folded-layers.ts';
import {
  batchNorm,
  type BlockOptions,
  checkpointed,
  kaimingConv,
  type Layer,
  linear,
  sequence,
} from '../layers/layers.ts';
import { ceilMaxPool, globalPool, type Pooling, poolingOption, poolingProblems } from '../layers/pooling.ts';
import { networkName, networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { Network } from '../network.ts';
import { sharedProblems } from '../option-checks.ts';
import { ops, tf } from '../runtime.ts';

// Shapes: B = batch, H = height, W = width, C = channels, D = feature or embedding dimension.

export interface ResNetOptions {
  /** Stride of the last stage: 1 keeps a map twice as high and wide for the same parameters. Default 1. */
  readonly lastStride?: 1 | 2;
  /**
   * The stem's max pooling: 'padded' by one pixel as in torchvision (default), in 'ceil' mode as in fast-reid, or padded
   * with 'no-relu' before it as in reid-strong-baseline.
   */
  readonly stemPool?: 'padded' | 'ceil' | 'no-relu';
  /** Adds a BNNeck (Luo et al., CVPRW 2019): a last batch norm whose offset is frozen at 0. Default: true. */
  readonly bnNeck?: boolean;
  /** [height, width, channels]; any size from 16×16 (32×32 with lastStride 2). Default [256, 128, 3]. */
  readonly inputShape?: ImageShape;
  /** Default 'average'. */
  readonly pooling?: Pooling;
  /** Adds a linear layer from the pooled features (512, or 2,048 in ResNet50) to this many. Default: no such layer. */
  readonly embeddingDimension?: number;
  /** A factor on all channel counts. Default: 1. */
  readonly widthMultiplier?: number;
  /** The stages, 1 to 4, that use activation checkpointing. Default: none. */
  readonly recompute?: readonly number[];
}

/**
 * ResNet50 (He et al., CVPR 2016) as re-identification and retrieval use it: 7×7 stem with max-pooling, [3, 4, 6, 3]
 * bottleneck blocks, global pooling, then optionally a linear layer and a BNNeck.
 *
 * - re-ID: `resnet50()`; `features_BD` come before the neck and serve pair-level losses, `embeddings_BD` after it.
 * - retrieval: `resnet50({ inputShape: [224, 224, 3], lastStride: 2, bnNeck: false, embeddingDimension: 512 })`.
 *
 * 23,508,032 parameters without linear layer and neck; 4.05 GMAC at 256×128 with last stride 1.
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function resnet50(options: ResNetOptions = {}): Network {
  return resnet(50, options);
}

/**
 * ResNet18 with the options of {@link resnet50}: [2, 2, 2, 2] basic blocks and 512 pooled features.
 * It has 11,176,512 parameters without the linear layer and the neck.
 */
export function resnet18(options: ResNetOptions = {}): Network {
  return resnet(18, options);
}

/**
 * ResNet34 with the options of {@link resnet50}: [3, 4, 6, 3] basic blocks and 512 pooled features.
 * It has 21,284,672 parameters without the linear layer and the neck.
 */
export function resnet34(options: ResNetOptions = {}): Network {
  return resnet(34, options);
}

function resnet(depth: ResNetDepth, options: ResNetOptions): Network {
  const { lastStride = 1, stemPool = 'padded', bnNeck = true, inputShape = [256, 128, 3] } = options;
  const { pooling = 'average', widthMultiplier = 1, recompute = [] } = options;
  const numPooled = trunkChannels(depth, widthMultiplier);
  const embeddingDimension = options.embeddingDimension ?? numPooled;
  const trunkOptions = { inputShape, widthMultiplier, lastStride, stemPool, recompute };
  warnOfUnknownOptions(`resnet${depth}`, options, { ...trunkOptions, bnNeck, pooling, embeddingDimension });
  // An absent dimension is checked as 1, which is valid, so that a bad `widthMultiplier` is not reported twice.
  assertOptions(depth, { ...trunkOptions, bnNeck, pooling, embeddingDimension: options.embeddingDimension ?? 1 });

  const table = networkTable(); // The layers register their parameters and buffers here, by name.
  const name = networkName(`resnet${depth}`, widthMultiplier);
  const trunk = resnetTrunk(table, depth, trunkOptions);
  const pool = globalPool(table, pooling);
  const identity: Layer<Tensor2D> = (x_BD) => x_BD;
  const project =
    options.embeddingDimension === undefined ? identity : linear(table, 'fc', numPooled, embeddingDimension);
  const neck = bnNeck
    ? batchNorm<Tensor2D>(table, 'bottleneck', embeddingDimension, { trainableOffset: false })
    : identity;

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const features_BD = project(pool(trunk(images_BHWC, context), context), context);
    return { embeddings_BD: neck(features_BD, context), features_BD };
  });
}

const STEM_POOLS = ['padded', 'ceil', 'no-relu'] as const;

const recipeOptions = {
  lastStride: z
    .union([z.literal(1), z.literal(2)])
    .default(1)
    .describe('Stride of the last stage of a ResNet. Re-ID uses 1, and ImageNet weights were trained with 2.'),
  stemPool: z
    .enum(STEM_POOLS)
    .default('padded')
    .describe(
      'Max pooling in the stem of a ResNet: padded as in torchvision, with ceil_mode as in fast-reid, or padded without the ReLU before it (no-relu) as in reid-strong-baseline.',
    ),
  pooling: poolingOption,
};

const DEPTHS = [18, 34, 50] as const;

export const resnetBackbones: readonly BuiltInBackbone[] = DEPTHS.map((depth) =>
  defineBuiltIn({
    name: `resnet${depth}`,
    options: recipeOptions,
    weights: { names: 'torchvision', newLayers: /^(fc|bottleneck|pool)\./ },
    build({ embeddingDimension, pooling, ...options }) {
      // Embeddings of the pooled features' size end in a BNNeck, and any others in a linear layer.
      const hasNeck = embeddingDimension === trunkChannels(depth, options.widthMultiplier);
      const head = hasNeck ? {} : { embeddingDimension, bnNeck: false };
      return resnet(depth, { ...options, pooling: pooling ?? 'average', ...head });
    },
  }),
);

/** Returns the number of pooled features of a resnet18, resnet34 or resnet50, and null for every other backbone. */
export function resnetFeatures(model: { readonly backbone: string; readonly width: number }): number | null {
  const depth = DEPTHS.find((known) => model.backbone === `resnet${known}`);
  return depth === undefined ? null : trunkChannels(depth, model.width);
}

function assertOptions(depth: ResNetDepth, options: Required<ResNetOptions>): void {
  // `reduction` is the network's total stride, and so the smallest side that an image may have.
  const problems = sharedProblems({ ...options, dropout: 0, reduction: 16 * options.lastStride });
  if (![1, 2].includes(options.lastStride)) problems.push(`lastStride must be 1 or 2, got ${options.lastStride}`);
  if (!STEM_POOLS.includes(options.stemPool)) {
    problems.push(`stemPool must be padded, ceil or no-relu, got ${options.stemPool}`);
  }
  problems.push(...poolingProblems(options.pooling));
  if (problems.length > 0) throw new BackboneOptionsError(`resnet${depth}`, problems);
}

type ResNetDepth = 18 | 34 | 50;

/** A bottleneck block's output has this many times the channels of its 3×3 convolution. */
export const BOTTLENECK_EXPANSION = 4;

/** Table 1 of He et al. (CVPR 2016). A block's output has `expansion` times the channels of its 3×3 convolutions. */
const ARCHITECTURES = {
  18: { stageBlocks: [2, 2, 2, 2], buildBlock: basicBlock, expansion: 1 },
  34: { stageBlocks: [3, 4, 6, 3], buildBlock: basicBlock, expansion: 1 },
  50: { stageBlocks: [3, 4, 6, 3], buildBlock: bottleneckBlock, expansion: BOTTLENECK_EXPANSION },
} as const;

interface TrunkOptions {
  readonly inputShape: ImageShape;
  readonly widthMultiplier: number;
  readonly lastStride: 1 | 2;
  readonly stemPool: (typeof STEM_POOLS)[number];
  readonly recompute: readonly number[];
}

/** Returns the channels of the last feature map: 512 at depth 18 and 34 and 2,048 at depth 50, at full width. */
export function trunkChannels(depth: ResNetDepth, widthMultiplier: number): number {
  return 512 * widthMultiplier * ARCHITECTURES[depth].expansion;
}

/** Builds a ResNet up to its last feature map, which has 1/16 of the image's size with a last stride of 1. */
export function resnetTrunk(table: NetworkTable, depth: ResNetDepth, options: TrunkOptions): Layer {
  const { stageBlocks, buildBlock, expansion } = ARCHITECTURES[depth];
  const { inputShape, widthMultiplier, lastStride, stemPool, recompute } = options;
  const width = 64 * widthMultiplier;
  const body: Layer[] = [
    convBatchNorm(table, 'conv1', 'bn1', kaimingConv(inputShape[2], width, 7, 2)),
    ...(stemPool === 'no-relu' ? [] : [relu]),
    stemPool === 'ceil' ? ceilMaxPool : (x_BHWC) => ops.maxPool(x_BHWC, { size: 3, stride: 2, padding: 1 }),
  ];
  let inChannels = width;
  stageBlocks.forEach((numBlocks, stage) => {
    const outChannels = width * 2 ** stage * expansion;
    const stride = [1, 2, 2, lastStride][stage] ?? 1;
    for (let block = 0; block < numBlocks; block += 1) {
      const options = { inChannels, outChannels, stride: block === 0 ? stride : 1 };
      const layer = buildBlock(table, `layer${stage + 1}.${block}`, options);
      body.push(recompute.includes(stage + 1) ? checkpointed(layer) : layer);
      inChannels = outChannels;
    }
  });
  return sequence(...body);
}

/** torchvision's BasicBlock: conv 3×3 with the stride, BN, ReLU, conv 3×3, BN, the sum with the input, and ReLU. */
function basicBlock(table: NetworkTable, path: string, options: BlockOptions): Layer {
  const { inChannels, outChannels, stride } = options;
  const residual = sequence(
    convBatchNorm(table, `${path}.conv1`, `${path}.bn1`, kaimingConv(inChannels, outChannels, 3, stride)),
    relu,
    convBatchNorm(table, `${path}.conv2`, `${path}.bn2`, kaimingConv(outChannels, outChannels, 3)),
  );
  return withShortcut(table, path, residual, options);
}

/**
 * torchvision's Bottleneck: conv 1×1, conv 3×3 with the stride, and conv 1×1 to four times the channels, each with BN.
 * A ReLU follows the first two, and the sum with the input.
 */
export function bottleneckBlock(table: NetworkTable, path: string, options: BlockOptions): Layer {
  const { inChannels, outChannels, stride } = options;
  const inner = outChannels / BOTTLENECK_EXPANSION;
  const residual = sequence(
    convBatchNorm(table, `${path}.conv1`, `${path}.bn1`, kaimingConv(inChannels, inner, 1)),
    relu,
    convBatchNorm(table, `${path}.conv2`, `${path}.bn2`, kaimingConv(inner, inner, 3, stride)),
    relu,
    convBatchNorm(table, `${path}.conv3`, `${path}.bn3`, kaimingConv(inner, outChannels, 1)),
  );
  return withShortcut(table, path, residual, options);
}

/** Ends a block with the sum and the ReLU. Where the shape changes, the shortcut has a conv 1×1 and a BN. */
function withShortcut(table: NetworkTable, path: string, residual: Layer, options: BlockOptions): Layer {
  const { inChannels, outChannels, stride } = options;
  const projection = kaimingConv(inChannels, outChannels, 1, stride);
  const shortcut: Layer =
    stride === 1 && inChannels === outChannels
      ? (x_BHWC) => x_BHWC
      : convBatchNorm(table, `${path}.downsample.0`, `${path}.downsample.1`, projection);
  return (x_BHWC, context) => ops.relu(tf.add(residual(x_BHWC, context), shortcut(x_BHWC, context)));
}

const relu: Layer = (x_BHWC) => ops.relu(x_BHWC);
