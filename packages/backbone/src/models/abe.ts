import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Tensor1D, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import { convolution, l2Normalize, type Layer, linear, parameterOf } from '../layers/layers.ts';
import { networkName, networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { Initializer, Network } from '../network.ts';
import { partsProblems } from '../option-checks.ts';
import { ops, tf } from '../runtime.ts';
import { inceptionModules, type InceptionOptions, inceptionProblems, inceptionStem } from './bn-inception.ts';

// Shapes: B = images, H, W = height and width, C = channels, D = embedding dimension over all learners.

const NUM_LEARNERS = 8;

/** `embeddingDimension` covers all eight learners. For activation checkpointing, the attention branch is in stage 2. */
export type AbeOptions = Partial<InceptionOptions>;

/**
 * ABE-8, the attention-based ensemble (Kim et al., ECCV 2018, section 3.3): B_m(x) = G(S(x) ∘ A_m(S(x))). Eight
 * learners share the first layers S and the last layers G, and differ only in an attention mask between the two. The
 * output concatenates their L2-normalized embeddings, so the cosine of two images is the mean of the learners' cosines.
 * Train it with `abeLoss`.
 *
 * BN-Inception replaces the paper's GoogLeNet. S ends at the same 14×14 feature map. The attention branch has copies of
 * the modules 4a to 4d, which keep that size, and a 1×1 convolution with a sigmoid for each learner. It has 16,478,656
 * parameters.
 *
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function abe(options: AbeOptions = {}): Network {
  const { inputShape = [224, 224, 3], embeddingDimension = 512, widthMultiplier = 1, recompute = [] } = options;
  const trunkOptions = { inputShape, embeddingDimension, widthMultiplier, recompute };
  warnOfUnknownOptions('abe', options, trunkOptions);
  const problems = [...inceptionProblems(trunkOptions), ...partsProblems(embeddingDimension, NUM_LEARNERS, 'learner')];
  if (problems.length > 0) throw new BackboneOptionsError('abe', problems);

  const table = networkTable();
  const name = networkName('abe', widthMultiplier);
  const stem = inceptionStem(table, trunkOptions);
  const earlyModules = inceptionModules(table, trunkOptions, { inChannels: stem.channels, first: '3a', last: '3c' });
  const inChannels = earlyModules.channels;
  const lateModules = inceptionModules(table, trunkOptions, { inChannels, first: '4a', last: '5b' });
  const project = linear(table, 'fc', lateModules.channels, embeddingDimension / NUM_LEARNERS);
  const attention = inceptionModules(table, trunkOptions, {
    inChannels,
    first: '4a',
    last: '4d',
    prefix: 'attention.',
  });
  const masks = Array.from({ length: NUM_LEARNERS }, (_, m) =>
    maskLayer(table, `masks.${m}`, attention.channels, inChannels),
  );

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const map_BHWC = earlyModules.layer(stem.layer(images_BHWC, context), context);
    const attention_BHWC = attention.layer(map_BHWC, context);
    const views = masks.map((mask) => tf.mul<Tensor4D>(map_BHWC, mask(attention_BHWC, context)));
    const embed = (view_BHWC: Tensor4D): Tensor2D =>
      l2Normalize(project(tf.mean(lateModules.layer(view_BHWC, context), [1, 2]), context));
    // Training runs the eight masked maps as one batch, so that each batch norm updates its statistics once. Evaluation
    // runs them one by one, because an exported graph cannot change its batch size.
    const learners = context.training ? tf.split(embed(tf.concat(views)), NUM_LEARNERS) : views.map(embed);
    const embeddings_BD = tf.concat(learners as Tensor2D[], 1);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}

/** Creates a mask from 0 to 1 for each position and channel. It has Glorot initialization, as in the paper. */
function maskLayer(table: NetworkTable, path: string, inChannels: number, outChannels: number): Layer {
  const initializer: Initializer = { kind: 'uniform', bound: Math.sqrt(6 / (inChannels + outChannels)) };
  const convolve = convolution(table, path, { inChannels, outChannels, kernelSize: 1, stride: 1, initializer });
  const bias = table.parameter(`${path}.bias`, [outChannels], 'bias', { kind: 'constant', value: 0 });
  return (x_BHWC, context) =>
    tf.sigmoid(ops.biasAdd(convolve(x_BHWC, context), parameterOf(context, bias) as Tensor1D));
}

export const abeBackbone: BuiltInBackbone = defineBuiltIn({
  name: 'abe',
  // Pretrained files use the key names of the library `pretrainedmodels`, and may lack the `newLayers`.
  weights: { names: 'pretrainedmodels', newLayers: /^(fc|masks)\./ },
  build: abe,
});
