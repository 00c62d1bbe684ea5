import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Rank, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import type { ImageShape } from '../input-size.ts';
import { convBatchNorm } from '../layers/folded-layers.ts';
import { batchNorm, checkpointed, convolution, kaimingConv, type Layer, sequence } from '../layers/layers.ts';
import { maxPoolStripes } from '../layers/pooling.ts';
import { networkName, networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { ForwardContext, Initializer, Network } from '../network.ts';
import { partsProblems, sharedProblems } from '../option-checks.ts';
import { ops, tf } from '../runtime.ts';
import { BOTTLENECK_EXPANSION, bottleneckBlock } from './resnet.ts';

// Shapes: B = batch, H = height, W = width, C = channels, R = horizontal stripes, D = embedding dimension.

/** Each branch has a stride for its last stage, and a number of horizontal stripes besides its global feature. */
const BRANCHES = [
  { name: 'b1', stride: 2, numStripes: 0 },
  { name: 'b2', stride: 1, numStripes: 2 },
  { name: 'b3', stride: 1, numStripes: 3 },
] as const;

/** The embedding has eight parts: three features of the whole map, two of its halves and three of its thirds. */
const NUM_PARTS = 8;

export interface MgnOptions {
  /** [height, width, channels]. The height must be a multiple of 96. Default: [384, 128, 3]. */
  readonly inputShape?: ImageShape;
  /** The size of all eight parts together. Default: 2,048. */
  readonly embeddingDimension?: number;
  /** A factor on all channel counts. Default: 1. */
  readonly widthMultiplier?: number;
  /** The stages, 1 to 4, that use activation checkpointing. Default: none. */
  readonly recompute?: readonly number[];
}

/**
 * The multiple granularity network for person re-identification (Wang et al., ACM MM 2018): a ResNet50 that splits into
 * three branches after the first block of its third stage. Two of them keep a feature map of 1/16 of the image's size.
 * Each branch max-pools the whole map; the second also pools two halves, and the third three thirds. A linear layer and
 * a BNNeck reduce each of these eight parts, as in fast-reid, and the output concatenates them: global features,
 * halves, thirds.
 *
 * The Circle loss paper trains it with one loss. MGN's own losses are a softmax for each part (`parts: { of: 8 }` in a
 * recipe) and a triplet loss for each global feature (`parts: { of: 8, first: 3 }`).
 *
 * `features_BD` are the parts before their necks. It has 68,807,744 parameters and takes 11.88 GMAC at 384×128.
 *
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function mgn(options: MgnOptions = {}): Network {
  const { inputShape = [384, 128, 3], embeddingDimension = 2048, widthMultiplier = 1, recompute = [] } = options;
  warnOfUnknownOptions('mgn', options, { inputShape, embeddingDimension, widthMultiplier, recompute });
  assertOptions({ inputShape, embeddingDimension, widthMultiplier, recompute });

  const table = networkTable();
  const name = networkName('mgn', widthMultiplier);
  const width = 64 * widthMultiplier;
  /** Builds the listed blocks of one of ResNet50's stages 1 to 4. Only block 0 applies the stride. */
  const stage = (prefix: string, number: number, { blocks, stride }: { blocks: number[]; stride: number }): Layer => {
    const outChannels = width * 2 ** (number - 1) * BOTTLENECK_EXPANSION;
    const stageInChannels = number === 1 ? width : outChannels / 2;
    const layers = blocks.map((block) => {
      const inChannels = block === 0 ? stageInChannels : outChannels;
      const options = { inChannels, outChannels, stride: block === 0 ? stride : 1 };
      const layer = bottleneckBlock(table, `${prefix}layer${number}.${block}`, options);
      return recompute.includes(number) ? checkpointed(layer) : layer;
    });
    return sequence(...layers);
  };
  const trunk = sequence<Tensor4D>(
    convBatchNorm(table, 'conv1', 'bn1', kaimingConv(inputShape[2], width, 7, 2)),
    (x_BHWC) => ops.maxPool(ops.relu(x_BHWC), { size: 3, stride: 2, padding: 1 }),
    stage('', 1, { blocks: [0, 1, 2], stride: 1 }),
    stage('', 2, { blocks: [0, 1, 2, 3], stride: 2 }),
    stage('', 3, { blocks: [0], stride: 2 }),
  );
  const pooledChannels = width * 8 * BOTTLENECK_EXPANSION;
  const headChannels = { inChannels: pooledChannels, outChannels: embeddingDimension / NUM_PARTS };
  const branches = BRANCHES.map((branch) => ({
    ...branch,
    body: sequence(
      stage(`${branch.name}.`, 3, { blocks: [1, 2, 3, 4, 5], stride: 1 }),
      stage(`${branch.name}.`, 4, { blocks: [0, 1, 2], stride: branch.stride }),
    ),
  }));
  const globalHeads = branches.map((branch) => partHead(table, `${branch.name}_head`, headChannels));
  const stripeHeads = branches.map(({ name: branch, numStripes }) =>
    Array.from({ length: numStripes }, (_, stripe) => partHead(table, `${branch}${stripe + 1}_head`, headChannels)),
  );

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const shared_BHWC = trunk(images_BHWC, context);
    const maps = branches.map(({ body }) => body(shared_BHWC, context));
    const globalParts = maps.map((map_BHWC, index) => globalHeads[index]?.(maxPoolStripes(map_BHWC, 1), context));
    const stripeParts = maps.flatMap((map_BHWC, index) => {
      const heads = stripeHeads[index] ?? [];
      if (heads.length === 0) return [];
      const stripes_BR1C = maxPoolStripes(map_BHWC, heads.length);
      return heads.map((head, stripe) => head(tf.slice4d(stripes_BR1C, [0, stripe, 0, 0], [-1, 1, -1, -1]), context));
    });
    const parts = [...globalParts, ...stripeParts].filter((part) => part !== undefined);
    return {
      embeddings_BD: tf.concat(parts.map(({ embedding_BD }) => embedding_BD), 1), // prettier-ignore
      features_BD: tf.concat(parts.map(({ feature_BD }) => feature_BD), 1), // prettier-ignore
    };
  });
}

export const mgnBackbone: BuiltInBackbone = defineBuiltIn({
  name: 'mgn',
  weights: { names: 'torchvision', trunk: 'resnet50', newLayers: /^b\d+_head\./ },
  build: mgn,
});

/** One part of the embedding, before and after its neck (BNNeck), which is a batch norm without an offset. */
interface Part {
  readonly feature_BD: Tensor2D;
  readonly embedding_BD: Tensor2D;
}

/** Builds the layers that reduce pooled features [B, 1, 1, C] to one part of the embedding. */
function partHead(
  table: NetworkTable,
  path: string,
  { inChannels, outChannels }: { readonly inChannels: number; readonly outChannels: number },
): (x_B11C: Tensor4D, context: ForwardContext) => Part {
  // This is Kaiming normal initialization with fan_in, as in MGN's reimplementations.
  const initializer: Initializer = { kind: 'normal', standardDeviation: Math.sqrt(2 / inChannels) };
  const options = { inChannels, outChannels, kernelSize: 1, stride: 1, initializer };
  const reduce = convolution(table, `${path}.reduction`, options);
  const neck = batchNorm<Tensor2D>(table, `${path}.bottleneck`, outChannels, { trainableOffset: false });
  return (x_B11C, context) => {
    const feature_BD = tf.reshape<Rank.R2>(reduce(x_B11C, context), [x_B11C.shape[0], outChannels]);
    return { feature_BD, embedding_BD: neck(feature_BD, context) };
  };
}

function assertOptions(options: Required<MgnOptions>): void {
  const { inputShape, embeddingDimension } = options;
  // `reduction` is the total stride of the striped branches, and so the smallest side that an image may have.
  const problems = sharedProblems({ ...options, dropout: 0, reduction: 16 });
  if (inputShape[0] % 96 !== 0) {
    problems.push(
      `inputShape must have a height that is a multiple of 96, for halves and thirds of the map, got ${inputShape[0]}`,
    );
  }
  problems.push(...partsProblems(embeddingDimension, NUM_PARTS, 'part'));
  if (problems.length > 0) throw new BackboneOptionsError('mgn', problems);
}
