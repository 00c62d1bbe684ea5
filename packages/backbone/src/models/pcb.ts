import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Rank, Tensor4D } from '@tensorflow/tfjs-core';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import type { ImageShape } from '../input-size.ts';
import { convBatchNorm } from '../layers/folded-layers.ts';
import { dropout as dropoutLayer, kaimingConv } from '../layers/layers.ts';
import { networkName, networkOf, networkTable } from '../network-table.ts';
import type { Network } from '../network.ts';
import { dropoutOption, partsProblems, sharedProblems } from '../option-checks.ts';
import { ops, tf } from '../runtime.ts';
import { resnetTrunk, trunkChannels } from './resnet.ts';

// Shapes: B = images, H × W = feature map, C = channels, S = stripes, D = embedding dimension.

const NUM_STRIPES = 6;

export interface PcbOptions {
  /** [height, width, channels]. The height must be a multiple of 96. Default: [384, 128, 3]. */
  readonly inputShape?: ImageShape;
  /** The size of all six stripes together. Default: 1,536. */
  readonly embeddingDimension?: number;
  /** A factor on all channel counts. Default: 1. */
  readonly widthMultiplier?: number;
  /** The dropout probability after the pooling. Default: 0.5. */
  readonly dropout?: number;
  /** The stages, 1 to 4, that use activation checkpointing. Default: none. */
  readonly recompute?: readonly number[];
}

/**
 * The part-based convolutional baseline for person re-identification (Sun et al., ECCV 2018), without refined pooling:
 * a ResNet50 with last stride 1, average pooling of six horizontal stripes, and one linear layer with BN and ReLU that
 * all stripes share. The output concatenates the stripes. The paper gives each its own softmax, which is
 * `parts: { of: 6 }` in a recipe. It has 24,032,832 parameters.
 *
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function pcb(options: PcbOptions = {}): Network {
  const { inputShape = [384, 128, 3], embeddingDimension = 1536, widthMultiplier = 1 } = options;
  const { dropout = 0.5, recompute = [] } = options;
  const settings = { inputShape, embeddingDimension, widthMultiplier, dropout, recompute };
  warnOfUnknownOptions('pcb', options, settings);
  assertOptions(settings);

  const table = networkTable();
  const name = networkName('pcb', widthMultiplier);
  const trunk = resnetTrunk(table, 50, { inputShape, widthMultiplier, lastStride: 1, stemPool: 'padded', recompute });
  const inChannels = trunkChannels(50, widthMultiplier);
  const outChannels = embeddingDimension / NUM_STRIPES;
  const drop = dropoutLayer<Tensor4D>(dropout);
  const reduce = convBatchNorm(table, 'local_conv', 'feat_bn2d', kaimingConv(inChannels, outChannels, 1));

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const map_BHWC = trunk(images_BHWC, context);
    const [numImages, height, width] = map_BHWC.shape;
    const stripe: [number, number] = [height / NUM_STRIPES, width];
    const pooled_BS1C = drop(tf.avgPool(map_BHWC, stripe, stripe, 'valid'), context);
    const reduced_BS1C = ops.relu(reduce(pooled_BS1C, context));
    // Each stripe is sliced out, because flattening all at once would interleave them in a channels-first export.
    const stripes = Array.from({ length: NUM_STRIPES }, (_, row) =>
      tf.reshape<Rank.R2>(tf.slice4d(reduced_BS1C, [0, row, 0, 0], [-1, 1, -1, -1]), [numImages, outChannels]),
    );
    const embeddings_BD = tf.concat(stripes, 1);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}

export const pcbBackbone: BuiltInBackbone = defineBuiltIn({
  name: 'pcb',
  options: { dropout: dropoutOption },
  weights: { names: 'torchvision', trunk: 'resnet50', newLayers: /^(local_conv|feat_bn2d)\./ },
  build: pcb,
});

function assertOptions(options: Required<PcbOptions>): void {
  const { inputShape, embeddingDimension } = options;
  // `reduction` is the trunk's total stride. Six stripes ("strips" in messages) thus need a multiple of 6 · 16 pixels.
  const problems = sharedProblems({ ...options, reduction: 16 });
  if (inputShape[0] % 96 !== 0) {
    problems.push(
      `inputShape must have a height that is a multiple of 96, for six strips of whole rows, got ${inputShape[0]}`,
    );
  }
  problems.push(...partsProblems(embeddingDimension, NUM_STRIPES, 'strip'));
  if (problems.length > 0) throw new BackboneOptionsError('pcb', problems);
}
