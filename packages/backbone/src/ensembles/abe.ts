import { biasAdd } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { BackboneOptionsError } from '../errors.ts';
import { convolution, type Layer, linear, parameterOf } from '../layers/layers.ts';
import { ofUnitLength } from '../layers/unit-length.ts';
import {
  inceptionModules,
  type InceptionOptions,
  inceptionProblems,
  inceptionStem,
} from '../models/bn-inception-trunk.ts';
import type { Initializer, Network } from '../network.ts';
import { networkName, networkOf, type NetworkTable, networkTable } from '../network-table.ts';
import { partsProblems } from '../option-checks.ts';

// Shapes: B = images, H, W = height and width, C = channels, E = dimensions of one learner, D = of all.

const NUM_LEARNERS = 8;

/** As for `bnInception`; `embeddingDimension` is that of all eight learners side by side. The modules of the attention are of stage 2. */
export type AbeOptions = Partial<InceptionOptions>;

/**
 * ABE-8, the attention-based ensemble (Kim et al., ECCV 2018, section 3.3): B_m(x) = G(S(x) ∘ A_m(S(x))). Eight learners share a network's
 * beginning S and its end G, and differ in nothing but a mask between the two. What comes out are their embeddings side by side, each of
 * length 1, so that the cosine of two images is the mean of the learners' cosines. It is trained by `abeLoss` of @circlet/loss.
 *
 * BN-Inception stands in the place of the paper's GoogLeNet. S ends at the same map of 14 × 14; the attention has copies of the modules that
 * keep this size, 4a to 4d, and a 1 × 1 convolution with a sigmoid for each learner.
 *
 * 16,478,656 parameters.
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function abe(options: AbeOptions = {}): Network {
  const { inputShape = [224, 224, 3], embeddingDimension = 512, widthMultiplier = 1, recompute = [] } = options;
  const trunk = { inputShape, embeddingDimension, widthMultiplier, recompute };
  mustBeBuildable(trunk);

  const table = networkTable();
  const name = networkName('abe', widthMultiplier);
  const stem = inceptionStem(table, trunk);
  const spatial = inceptionModules(table, trunk, { from: stem.channels, first: '3a', last: '3c' });
  const from = spatial.channels;
  const global = inceptionModules(table, trunk, { from, first: '4a', last: '5b' });
  const project = linear(table, 'fc', global.channels, embeddingDimension / NUM_LEARNERS);
  const attention = inceptionModules(table, trunk, { from, first: '4a', last: '4d', prefix: 'attention.' });
  const masks = Array.from({ length: NUM_LEARNERS }, (_, m) =>
    maskLayer(table, `masks.${m}`, attention.channels, from),
  );

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const map_BHWC = spatial.layer(stem.layer(images_BHWC, context), context);
    const attended_BHWC = attention.layer(map_BHWC, context);
    const views = masks.map((mask) => tf.mul<tf.Tensor4D>(map_BHWC, mask(attended_BHWC, context)));
    const embed = (view_BHWC: tf.Tensor4D): tf.Tensor2D =>
      ofUnitLength(project(tf.mean(global.layer(view_BHWC, context), [1, 2]), context));
    // A norm has one set of statistics, so in training all views are one batch; an exported graph leaves the batch as it comes.
    const learners = context.training ? tf.split(embed(tf.concat(views)), NUM_LEARNERS) : views.map(embed);
    const embeddings_BD = tf.concat(learners as tf.Tensor2D[], 1);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}

/** 0 to 1 for each cell and channel. Begins as Glorot and Bengio have it, as in the paper. */
function maskLayer(table: NetworkTable, path: string, from: number, to: number): Layer {
  const initializer: Initializer = { kind: 'uniform', bound: Math.sqrt(6 / (from + to)) };
  const convolve = convolution(table, path, { from, to, size: 1, stride: 1, initializer });
  const bias = table.parameter(`${path}.bias`, [to], 'bias', { kind: 'constant', value: 0 });
  return (x_BHWC, context) => tf.sigmoid(biasAdd(convolve(x_BHWC, context), parameterOf(context, bias) as tf.Tensor1D));
}

function mustBeBuildable(options: Required<AbeOptions>): void {
  const problems = inceptionProblems(options);
  problems.push(...partsProblems(options.embeddingDimension, NUM_LEARNERS, 'learner'));
  if (problems.length > 0) throw new BackboneOptionsError('abe', problems);
}
