import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Rank } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import { type ImageShape, stridedSize } from '../input-size.ts';
import { convBatchNorm, linearBatchNorm, unlessFolded } from '../layers/folded-layers.ts';
import {
  batchNorm,
  type BlockOptions,
  checkpointed,
  dropout as dropoutLayer,
  type Layer,
  prelu,
  sequence,
} from '../layers/layers.ts';
import { networkName, networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { Initializer, Network } from '../network.ts';
import { dropoutOption, sharedProblems } from '../option-checks.ts';
import { tf } from '../runtime.ts';

// Shapes: B = batch, H = height, W = width, C = channels, F = flattened features, D = embedding dimension.

/**
 * The number of blocks in each stage, as in insightface's arcface_torch, whose depth 200 differs from the MXNet network
 * of that name. Depth 10 is an addition for quick experiments and very small datasets.
 */
const STAGE_BLOCKS = {
  10: [1, 1, 1, 1],
  18: [2, 2, 2, 2],
  34: [3, 4, 6, 3],
  50: [3, 4, 14, 3],
  100: [3, 13, 30, 3],
  200: [6, 26, 60, 6],
} as const;

export type IResNetDepth = keyof typeof STAGE_BLOCKS;

export interface IResNetOptions {
  /** Default: 50. */
  readonly depth?: IResNetDepth;
  /** [height, width, channels]; any size from 16×16 (8×8 with firstStageStride 1). Default [112, 112, 3]. */
  readonly inputShape?: ImageShape;
  /** Default 512. */
  readonly embeddingDimension?: number;
  /** A factor on the stages' 64, 128, 256 and 512 channels. Default: 1. */
  readonly widthMultiplier?: number;
  /** The dropout probability before the last linear layer. Default: 0. */
  readonly dropout?: number;
  /** 1 keeps the full resolution in the first stage, for very small images (four times its work). Default 2. */
  readonly firstStageStride?: 1 | 2;
  /** The stages, 1 to 4, that use activation checkpointing. Default: none. */
  readonly recompute?: readonly number[];
  /**
   * Starts every block with an identity shortcut as the identity, by a scale of 0 in its last batch norm. This is
   * torchvision's `zero_init_residual`, except that the first block of each stage keeps its scale. Default: false.
   */
  readonly zeroInitResidual?: boolean | undefined;
  /**
   * The initial bias of the last batch norm. With a bias of b, unrelated images start at a cosine of b² / (1 + b²).
   * Default: 0.
   */
  readonly embeddingBias?: number | undefined;
}

/**
 * The improved residual network of face recognition (Duta et al., ICPR 2020; ArcFace's LResNet-E-IR):
 *
 *     stem      conv 3×3 stride 1, BN, PReLU; no pooling
 *     4 stages  residual blocks, the first of each with stride 2
 *     head      BN, flatten, dropout, linear, BN with its scale frozen at 1
 *
 * Depth 100 at 112×112 and 512 dimensions: 65,156,160 parameters, 12.1 GMAC. Flattening is in HWC order.
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function iresnet(options: IResNetOptions = {}): Network {
  const { depth = 50, inputShape = [112, 112, 3], embeddingDimension = 512 } = options;
  const { widthMultiplier = 1, dropout = 0, firstStageStride = 2, recompute = [] } = options;
  const { zeroInitResidual = false, embeddingBias = 0 } = options;
  const sizes = { depth, inputShape, embeddingDimension, widthMultiplier, firstStageStride };
  const settings = { ...sizes, dropout, recompute, zeroInitResidual, embeddingBias };
  warnOfUnknownOptions('iresnet', options, settings);
  assertOptions(settings);

  const table = networkTable();
  const name = networkName(`iresnet${depth}`, widthMultiplier);
  const stemChannels = 64 * widthMultiplier;
  const body: Layer[] = [
    convBatchNorm(table, 'conv1', 'bn1', {
      inChannels: inputShape[2],
      outChannels: stemChannels,
      kernelSize: 3,
      stride: 1,
      initializer: CONV_INITIALIZER,
    }),
    prelu(table, 'prelu', stemChannels),
  ];
  let [height, width] = inputShape;
  let inChannels = stemChannels;
  STAGE_BLOCKS[depth].forEach((numBlocks, stage) => {
    const outChannels = stemChannels * 2 ** stage;
    const stride = stage === 0 ? firstStageStride : 2;
    for (let block = 0; block < numBlocks; block += 1) {
      const blockOptions = { inChannels, outChannels, stride: block === 0 ? stride : 1 };
      const layer = improvedBlock(table, `layer${stage + 1}.${block}`, blockOptions, zeroInitResidual);
      body.push(recompute.includes(stage + 1) ? checkpointed(layer) : layer);
      inChannels = outChannels;
    }
    height = stridedSize(height, stride);
    width = stridedSize(width, stride);
  });
  const numFeatures = height * width * inChannels;
  // In evaluation, `bn2` is skipped here, because it is folded into the linear layer (`normBefore`).
  const convolutions = sequence(...body, unlessFolded(batchNorm(table, 'bn2', inChannels)));
  const embed = sequence(
    dropoutLayer(dropout),
    linearBatchNorm(table, 'fc', {
      inFeatures: numFeatures,
      outFeatures: embeddingDimension,
      normBefore: { path: 'bn2', channels: inChannels },
      normAfter: { path: 'features', trainableScale: false, initialOffset: embeddingBias },
    }),
  );

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const features_BF = tf.reshape<Rank.R2>(convolutions(images_BHWC, context), [images_BHWC.shape[0], numFeatures]);
    const embeddings_BD = embed(features_BF, context);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}

export const iresnetBackbone: BuiltInBackbone = defineBuiltIn({
  name: 'iresnet',
  options: {
    depth: z
      .union([z.literal(10), z.literal(18), z.literal(34), z.literal(50), z.literal(100), z.literal(200)])
      .default(50)
      .describe('The depth of an IResNet. Other backbones do not use this key.'),
    dropout: dropoutOption,
    firstStageStride: z
      .union([z.literal(1), z.literal(2)])
      .default(2)
      .describe('Stride of the first stage of an IResNet. 1 keeps the resolution of small images.'),
    zeroInitResidual: z
      .boolean()
      .optional()
      .describe(
        "Starts the last batch norm of an IResNet's blocks with a scale of 0, like torchvision's zero_init_residual. The first block of each stage is left out, so any depth starts as depth 10. Default: false.",
      ),
    embeddingBias: z
      .number()
      .optional()
      .describe(
        "Initial bias of an IResNet's last batch norm. With 1, unrelated images start at a cosine of 0.5, to which pair-level Circle loss would otherwise move them in its first steps. Default: 0.",
      ),
  },
  weights: { names: 'insightface' },
  build: iresnet,
});

function assertOptions(options: Required<IResNetOptions>): void {
  // `reduction` is the network's total stride: that of stage 1, times 2 for each of the other three stages.
  const problems = sharedProblems({ ...options, reduction: 8 * options.firstStageStride });
  if (!(options.depth in STAGE_BLOCKS)) {
    problems.unshift(`depth must be one of ${Object.keys(STAGE_BLOCKS).join(', ')}, got ${String(options.depth)}`);
  }
  if (![1, 2].includes(options.firstStageStride)) {
    problems.push(`firstStageStride must be 1 or 2, got ${options.firstStageStride}`);
  }
  if (!Number.isFinite(options.embeddingBias)) {
    problems.push(`embeddingBias must be a finite number, got ${options.embeddingBias}`);
  }
  if (problems.length > 0) throw new BackboneOptionsError('iresnet', problems);
}

/** The reference implementations initialize every convolution from N(0, 0.1²), whatever its size. */
const CONV_INITIALIZER: Initializer = { kind: 'normal', standardDeviation: 0.1 };

/**
 * insightface's IBasicBlock: BN, conv 3×3, BN, PReLU, conv 3×3 with the stride, BN, and the sum with the input, without
 * a final activation. The shortcut has a conv 1×1 and a BN where the shape changes.
 */
function improvedBlock(
  table: NetworkTable,
  path: string,
  { inChannels, outChannels, stride }: BlockOptions,
  zeroInitResidual: boolean,
): Layer {
  const initializer = CONV_INITIALIZER;
  // Evaluation computes the PReLU as the faster max(x, slope · x), which holds only for slopes up to 1. For the other
  // channels PReLU(x) = −max(−x, −slope · x), so the two convolutions fold those minus signs into their weights.
  const slopes = `${path}.prelu.weight`;
  const conv1 = { inChannels, outChannels, kernelSize: 3, stride: 1, initializer, followingPRelu: slopes };
  const conv2 = { inChannels: outChannels, outChannels, kernelSize: 3, stride, initializer, precedingPRelu: slopes };
  const keepsShape = stride === 1 && inChannels === outChannels;
  const residual = sequence(
    batchNorm(table, `${path}.bn1`, inChannels),
    convBatchNorm(table, `${path}.conv1`, `${path}.bn2`, conv1),
    prelu(table, `${path}.prelu`, outChannels, /* isSignFolded */ true),
    convBatchNorm(table, `${path}.conv2`, `${path}.bn3`, conv2, {
      initialScale: zeroInitResidual && keepsShape ? 0 : 1,
    }),
  );
  if (keepsShape) return (x_BHWC, context) => tf.add(residual(x_BHWC, context), x_BHWC);
  const shortcutOptions = { inChannels, outChannels, kernelSize: 1, stride, initializer };
  const shortcut = convBatchNorm(table, `${path}.downsample.0`, `${path}.downsample.1`, shortcutOptions);
  return (x_BHWC, context) => tf.add(residual(x_BHWC, context), shortcut(x_BHWC, context));
}
