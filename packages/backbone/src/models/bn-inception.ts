import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Tensor4D } from '@tensorflow/tfjs-core';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import type { ImageShape } from '../input-size.ts';
import { convBatchNorm } from '../layers/folded-layers.ts';
import { checkpointed, type Layer, linear, sequence } from '../layers/layers.ts';
import { ceilMaxPool, globalPool, type Pooling, poolingOption, poolingProblems } from '../layers/pooling.ts';
import { networkName, networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { Initializer, Network } from '../network.ts';
import { sharedProblems } from '../option-checks.ts';
import { ops, tf } from '../runtime.ts';

export interface BnInceptionOptions {
  /** [height, width, channels]. Sides must be multiples of 32, or near one, like 227. Default: [224, 224, 3]. */
  readonly inputShape?: ImageShape;
  /** Default: 'maximum', as in the Multi-Similarity paper. */
  readonly pooling?: Pooling;
  /** The output size of the linear layer after the pooling. Default: 512. */
  readonly embeddingDimension?: number;
  /** A factor on all channel counts, which are multiples of 32. Default: 1. */
  readonly widthMultiplier?: number;
  /** The stages that use activation checkpointing: 1 for modules 3a–3c, 2 for 4a–4e and 3 for 5a–5b. Default: none. */
  readonly recompute?: readonly number[];
}

/**
 * BN-Inception (Ioffe & Szegedy, ICML 2015) as retrieval uses it: the Caffe ImageNet model up to its 1,024 features,
 * global pooling and a linear layer. Names and arithmetic follow Cadene/pretrained-models.pytorch and
 * msight-tech/research-ms-loss, whose weights expect BGR pixels from 0 to 255 minus 104, 117 and 128.
 *
 * It has 10,270,240 parameters without the linear layer, and 11,295,240 with ImageNet's classifier.
 *
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function bnInception(options: BnInceptionOptions = {}): Network {
  const { inputShape = [224, 224, 3], pooling = 'maximum', embeddingDimension = 512 } = options;
  const { widthMultiplier = 1, recompute = [] } = options;
  const trunkOptions = { inputShape, embeddingDimension, widthMultiplier, recompute };
  warnOfUnknownOptions('bnInception', options, { ...trunkOptions, pooling });
  const problems = [...inceptionProblems(trunkOptions), ...poolingProblems(pooling)];
  if (problems.length > 0) throw new BackboneOptionsError('bn-inception', problems);

  const table = networkTable();
  const name = networkName('bn-inception', widthMultiplier);
  const stem = inceptionStem(table, trunkOptions);
  const modules = inceptionModules(table, trunkOptions, { inChannels: stem.channels, first: '3a', last: '5b' });
  const convolutions = sequence(stem.layer, modules.layer);
  const pool = globalPool(table, pooling);
  const project = linear(table, 'fc', modules.channels, embeddingDimension);

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const embeddings_BD = project(pool(convolutions(images_BHWC, context), context), context);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}

export const bnInceptionBackbone: BuiltInBackbone = defineBuiltIn({
  name: 'bn-inception',
  options: { pooling: poolingOption },
  weights: { names: 'pretrainedmodels', newLayers: /^fc\./ },
  build: ({ pooling, ...options }) => bnInception({ ...options, pooling: pooling ?? 'maximum' }),
});

/** The options that all networks with a BN-Inception trunk share; see {@link BnInceptionOptions}. */
export interface InceptionOptions {
  readonly inputShape: ImageShape;
  readonly embeddingDimension: number;
  readonly widthMultiplier: number;
  readonly recompute: readonly number[];
}

/** A sequence of layers, and its number of output channels. */
export interface InceptionPart {
  readonly layer: Layer;
  readonly channels: number;
}

interface ModuleRange {
  readonly inChannels: number;
  /** The names of the first and the last module, from `3a` to `5b`. Both are included. */
  readonly first: string;
  readonly last: string;
  /** A prefix for the parameter names. Default: none. */
  readonly prefix?: string;
}

/** The channels of a module's branches, in the order in which their outputs are concatenated. */
interface InceptionWidths {
  /** The 1×1 branch. It is null in the two modules that downsample. */
  readonly conv1x1: number | null;
  /** The branch of a 1×1 and a 3×3 convolution. */
  readonly conv3x3: readonly [reduce: number, outChannels: number];
  /** The branch of a 1×1 and two 3×3 convolutions. */
  readonly double3x3: readonly [reduce: number, first: number, second: number];
  /** The 1×1 convolution after the pooling. Null means that the module downsamples: all branches end with stride 2. */
  readonly poolProj: number | null;
  readonly pool: 'average' | 'maximum';
}

/** Describes a module that keeps the feature map's size. The numbers are the channels of each branch's convolutions. */
const fullSize = (
  conv1x1: number,
  conv3x3: InceptionWidths['conv3x3'],
  double3x3: InceptionWidths['double3x3'],
  poolProj: number,
  pool: InceptionWidths['pool'] = 'average',
): InceptionWidths => ({ conv1x1, conv3x3, double3x3, poolProj, pool });

const downsampling = (
  conv3x3: InceptionWidths['conv3x3'],
  double3x3: InceptionWidths['double3x3'],
): InceptionWidths => ({
  conv1x1: null,
  conv3x3,
  double3x3,
  poolProj: null,
  pool: 'maximum',
});

/** These are the channels of the Caffe model, which differ from the paper's table in the modules 4b to 4e. */
const MODULES: readonly (readonly [name: string, stage: number, widths: InceptionWidths])[] = [
  ['3a', 1, fullSize(64, [64, 64], [64, 96, 96], 32)],
  ['3b', 1, fullSize(64, [64, 96], [64, 96, 96], 64)],
  ['3c', 1, downsampling([128, 160], [64, 96, 96])],
  ['4a', 2, fullSize(224, [64, 96], [96, 128, 128], 128)],
  ['4b', 2, fullSize(192, [96, 128], [96, 128, 128], 128)],
  ['4c', 2, fullSize(160, [128, 160], [128, 160, 160], 128)],
  ['4d', 2, fullSize(96, [128, 192], [160, 192, 192], 128)],
  ['4e', 2, downsampling([128, 192], [192, 256, 256])],
  ['5a', 3, fullSize(352, [192, 320], [160, 224, 224], 128)],
  ['5b', 3, fullSize(352, [192, 320], [192, 224, 224], 128, 'maximum')],
];

/** Builds the layers before the first Inception module, and registers their parameters in `table`. */
export function inceptionStem(table: NetworkTable, { inputShape, widthMultiplier }: InceptionOptions): InceptionPart {
  const width = 64 * widthMultiplier;
  const layer = sequence(
    inceptionConvolution(table, 'conv1_7x7_s2', inputShape[2], width, 7, 2),
    ceilMaxPool,
    inceptionConvolution(table, 'conv2_3x3_reduce', width, width, 1),
    inceptionConvolution(table, 'conv2_3x3', width, 3 * width, 3),
    ceilMaxPool,
  );
  return { layer, channels: 3 * width };
}

/** Builds a range of consecutive Inception modules. */
export function inceptionModules(
  table: NetworkTable,
  { widthMultiplier, recompute }: InceptionOptions,
  { inChannels, first, last, prefix = '' }: ModuleRange,
): InceptionPart {
  const layers: Layer[] = [];
  let channels = inChannels;
  for (const [module, stage, widths] of MODULES.filter(([name]) => name >= first && name <= last)) {
    const scaled = scaledWidths(widths, widthMultiplier);
    const layer = inceptionModule(table, `${prefix}inception_${module}`, channels, scaled);
    layers.push(recompute.includes(stage) ? checkpointed(layer) : layer);
    channels = moduleChannels(scaled, channels);
  }
  return { layer: sequence(...layers), channels };
}

function scaledWidths(
  { conv1x1, conv3x3, double3x3, poolProj, pool }: InceptionWidths,
  factor: number,
): InceptionWidths {
  return {
    conv1x1: conv1x1 === null ? null : conv1x1 * factor,
    conv3x3: [conv3x3[0] * factor, conv3x3[1] * factor],
    double3x3: [double3x3[0] * factor, double3x3[1] * factor, double3x3[2] * factor],
    poolProj: poolProj === null ? null : poolProj * factor,
    pool,
  };
}

/** Returns a message for each bad option. */
export function inceptionProblems(options: InceptionOptions): string[] {
  const { inputShape, widthMultiplier, recompute } = options;
  const problems = sharedProblems({ ...options, dropout: 0, reduction: 32 });
  // `sharedProblems` has already reported a multiplier that fails for 64 channels.
  if (Number.isInteger(64 * widthMultiplier) && !Number.isInteger(32 * widthMultiplier)) {
    problems.push(`widthMultiplier must scale 32 channels to an integer (1, 0.5, 0.25 …), got ${widthMultiplier}`);
  }
  // The strided convolutions and the pooling branch beside them give the same size only for even feature maps.
  // The stem leaves ⌊⌈side / 2⌉ / 4⌋ of a side, which two modules then halve.
  const canHalveTwice = inputShape.slice(0, 2).every((side) => Math.floor(Math.ceil(side / 2) / 4) % 4 === 0);
  if (problems.length === 0 && !canHalveTwice) {
    problems.push(
      `inputShape [${inputShape.join(', ')}] does not fit: the feature map before the Inception modules, an eighth of each side, must be a multiple of 4; give multiples of 32 (224, 256), or 227`,
    );
  }
  if (recompute.includes(4)) problems.push('recompute must name stages from 1 to 3, got 4');
  return problems;
}

/** Returns a module's number of output channels. */
function moduleChannels({ conv1x1, conv3x3, double3x3, poolProj }: InceptionWidths, inChannels: number): number {
  return (conv1x1 ?? 0) + conv3x3[1] + double3x3[2] + (poolProj ?? inChannels);
}

/** Builds a convolution with bias, a batch norm and a ReLU. The Caffe model has both bias and norm, and so do its weight files. */
function inceptionConvolution(
  table: NetworkTable,
  path: string,
  inChannels: number,
  outChannels: number,
  kernelSize: number,
  stride: number = 1,
): Layer {
  // This is PyTorch's default initialization, which the reference implementation uses.
  const initializer: Initializer = { kind: 'uniform', bound: 1 / (kernelSize * Math.sqrt(inChannels)) };
  const options = { inChannels, outChannels, kernelSize, stride, initializer, hasBias: true };
  const convolve = convBatchNorm(table, path, `${path}_bn`, options);
  return (x_BHWC, context) => ops.relu(convolve(x_BHWC, context));
}

/** Average pooling with stride 1 that counts the zero padding, like `count_include_pad=True`. */
function averagePool3x3(x_BHWC: Tensor4D): Tensor4D {
  return tf.avgPool(tf.pad(x_BHWC, [[0, 0], [1, 1], [1, 1], [0, 0]]), 3, 1, 'valid'); // prettier-ignore
}

/** Builds four parallel branches, or three if the module downsamples (Ioffe & Szegedy, ICML 2015, appendix). */
function inceptionModule(table: NetworkTable, path: string, inChannels: number, widths: InceptionWidths): Layer {
  const { conv1x1, conv3x3, double3x3, poolProj, pool } = widths;
  const stride = poolProj === null ? 2 : 1;
  const layer = (part: string, inputs: number, outputs: number, kernelSize: number, layerStride?: number): Layer =>
    inceptionConvolution(table, `${path}_${part}`, inputs, outputs, kernelSize, layerStride);
  const branches: Layer[] = [];
  if (conv1x1 !== null) branches.push(layer('1x1', inChannels, conv1x1, 1));
  branches.push(
    sequence(layer('3x3_reduce', inChannels, conv3x3[0], 1), layer('3x3', conv3x3[0], conv3x3[1], 3, stride)),
  );
  branches.push(
    sequence(
      layer('double_3x3_reduce', inChannels, double3x3[0], 1),
      layer('double_3x3_1', double3x3[0], double3x3[1], 3),
      layer('double_3x3_2', double3x3[1], double3x3[2], 3, stride),
    ),
  );
  if (poolProj === null) branches.push(ceilMaxPool);
  else {
    const pooling: Layer =
      pool === 'average' ? averagePool3x3 : (x_BHWC) => ops.maxPool(x_BHWC, { size: 3, stride: 1, padding: 1 });
    branches.push(sequence(pooling, layer('pool_proj', inChannels, poolProj, 1)));
  }
  return (x_BHWC, context) =>
    tf.concat(
      branches.map((branch) => branch(x_BHWC, context)),
      3,
    );
}
