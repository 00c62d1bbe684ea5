import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Rank, Tensor2D } from '@tensorflow/tfjs-core';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import { type ImageShape, stridedSize } from '../input-size.ts';
import { convBatchNorm } from '../layers/folded-layers.ts';
import {
  batchNorm,
  checkpointed,
  type BlockOptions,
  type ConvolutionOptions,
  kaimingConv,
  kaimingNormal,
  type Layer,
  parameterOf,
  prelu,
  sequence,
} from '../layers/layers.ts';
import { networkName, networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { Network } from '../network.ts';
import { sharedProblems } from '../option-checks.ts';
import { tf } from '../runtime.ts';

export interface MobileFaceNetOptions {
  /** [height, width, channels]; any size from 16×16. Default [112, 112, 3]. */
  readonly inputShape?: ImageShape;
  /** Default 512. */
  readonly embeddingDimension?: number;
  /** A multiple of 0.5 that scales the channels between the blocks. It is half of insightface's `scale`. Default 1. */
  readonly widthMultiplier?: number;
  /** Stages, 1 to 4, whose blocks use activation checkpointing. Default: none. */
  readonly recompute?: readonly number[];
}

/** Stages 2 to 4. The first block has stride 2 and expands to `firstInner` channels, and the others to `inner`. */
const STAGES = [
  { channels: 128, firstInner: 128, inner: 128, numResiduals: 4 },
  { channels: 256, firstInner: 256, inner: 256, numResiduals: 6 },
  { channels: 256, firstInner: 512, inner: 256, numResiduals: 2 },
] as const;
const STEM_GROUPS = 64;
const HEAD_CHANNELS = 512;
const TOTAL_STRIDE = 16;

/**
 * MobileFaceNet (Chen et al., CCBR 2018) as `mbf` of insightface's arcface_torch has it, with the same parameter names:
 *
 *     stage 1      conv 3×3 stride 2, then conv 3×3 in 64 groups
 *     stages 2–4   inverted residual blocks: conv 1×1, depthwise conv 3×3, conv 1×1
 *     head         conv 1×1, a depthwise conv over the whole map, linear, BN
 *
 * It has 2,059,520 parameters at 112×112 and 512 dimensions.
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function mobileFaceNet(options: MobileFaceNetOptions = {}): Network {
  const { inputShape = [112, 112, 3], embeddingDimension = 512, widthMultiplier = 1, recompute = [] } = options;
  warnOfUnknownOptions('mobileFaceNet', options, { inputShape, embeddingDimension, widthMultiplier, recompute });
  const shared = { inputShape, embeddingDimension, recompute, dropout: 0, reduction: TOTAL_STRIDE };
  // This network has a stricter rule for the width, so the shared check gets a width that always passes.
  const problems = sharedProblems({ ...shared, widthMultiplier: 1 });
  if (!(widthMultiplier > 0) || !Number.isInteger(2 * widthMultiplier)) {
    problems.push(`widthMultiplier must be a positive multiple of 0.5, got ${widthMultiplier}`);
  }
  if (problems.length > 0) throw new BackboneOptionsError('mobilefacenet', problems);

  // The table registers parameters by name. Shapes: B = images, H × W = map, C = channels, D = embedding dimension.
  const table = networkTable();
  const checkpointIfAsked = (stage: number, layer: Layer): Layer =>
    recompute.includes(stage) ? checkpointed(layer) : layer;
  let channels = 128 * widthMultiplier;
  const body = [
    convBnPrelu(table, 'layers.0', kaimingConv(inputShape[2], channels, 3, 2)),
    checkpointIfAsked(
      1,
      convBnPrelu(table, 'layers.1', { ...kaimingConv(channels, channels, 3), groups: STEM_GROUPS }),
    ),
  ];
  STAGES.forEach((stage, index) => {
    const stageNumber = index + 2;
    // insightface gives each stage two entries in `layers`: its first block, and the list of its residual blocks.
    const outChannels = stage.channels * widthMultiplier;
    const first = { inChannels: channels, outChannels, stride: 2 };
    body.push(checkpointIfAsked(stageNumber, invertedBlock(table, `layers.${2 * index + 2}`, stage.firstInner, first)));
    for (let block = 0; block < stage.numResiduals; block += 1) {
      const path = `layers.${2 * index + 3}.layers.${block}`;
      const residual = invertedBlock(table, path, stage.inner, { inChannels: outChannels, outChannels, stride: 1 });
      body.push(checkpointIfAsked(stageNumber, (x_BHWC, context) => tf.add(residual(x_BHWC, context), x_BHWC)));
    }
    channels = outChannels;
  });
  const globalKernel = [stridedSize(inputShape[0], TOTAL_STRIDE), stridedSize(inputShape[1], TOTAL_STRIDE)] as const;
  // `globalKernel` sets the real kernel, h × w. The size √(h · w) only gives Kaiming initialization the same area.
  const depthwise = kaimingConv(HEAD_CHANNELS, HEAD_CHANNELS, Math.sqrt(globalKernel[0] * globalKernel[1]));
  const convolutions = sequence(
    ...body,
    convBnPrelu(table, 'conv_sep', kaimingConv(channels, HEAD_CHANNELS, 1)),
    convBn(table, 'features.layers.0', { ...depthwise, groups: HEAD_CHANNELS, globalKernel }),
  );
  // The linear layer is initialized like a convolution with a kernel size of 1.
  const initializer = kaimingNormal(1, embeddingDimension);
  const weight = table.parameter(
    'features.layers.2.weight',
    [HEAD_CHANNELS, embeddingDimension],
    'weight',
    initializer,
  );
  const normalise = batchNorm<Tensor2D>(table, 'features.layers.3', embeddingDimension);

  const name = networkName('mobilefacenet', widthMultiplier);
  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const pooled_BC = tf.reshape<Rank.R2>(convolutions(images_BHWC, context), [images_BHWC.shape[0], HEAD_CHANNELS]);
    const embeddings_BD = normalise(tf.matMul(pooled_BC, parameterOf(context, weight) as Tensor2D), context);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}

export const mobileFaceNetBackbone: BuiltInBackbone = defineBuiltIn({
  name: 'mobilefacenet',
  weights: { names: 'insightface' },
  build: mobileFaceNet,
});

function convBn(table: NetworkTable, path: string, options: ConvolutionOptions): Layer {
  return convBatchNorm(table, `${path}.layers.0`, `${path}.layers.1`, options);
}

function convBnPrelu(table: NetworkTable, path: string, options: ConvolutionOptions): Layer {
  return sequence(convBn(table, path, options), prelu(table, `${path}.layers.2`, options.outChannels));
}

function invertedBlock(table: NetworkTable, path: string, inner: number, options: BlockOptions): Layer {
  const { inChannels, outChannels, stride } = options;
  return sequence(
    convBnPrelu(table, `${path}.layers.0`, kaimingConv(inChannels, inner, 1)),
    convBnPrelu(table, `${path}.layers.1`, { ...kaimingConv(inner, inner, 3, stride), groups: inner }),
    convBn(table, `${path}.layers.2`, kaimingConv(inner, outChannels, 1)),
  );
}
