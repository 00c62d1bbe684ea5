import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Scalar, Tensor, Tensor2D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import { l2Normalize, type Layer, linear, parameterOf, sequence } from '../layers/layers.ts';
import { networkName, networkOf, networkTable, type NetworkTable } from '../network-table.ts';
import type { ForwardContext, Network } from '../network.ts';
import { ops, tf } from '../runtime.ts';
import { inceptionModules, type InceptionOptions, inceptionProblems, inceptionStem } from './bn-inception.ts';

// Shapes: B = images, H, W = height and width, C = channels, E = one learner's embedding dimension, D = their sum.

/** Each learner has this fraction of the embedding: 96, 160 and 256 of 512 dimensions. */
const LEARNER_FRACTIONS = [3 / 16, 5 / 16, 8 / 16];

/** The options of `bnInception`. `embeddingDimension` covers all three learners and must be a multiple of 16. */
export interface BierOptions extends Partial<InceptionOptions> {
  /** The weight λ_div of the adversarial loss. 0 gives plain BIER, which has no regressors. Default: 5e-5. */
  readonly diversityWeight?: number;
  /** The weight λ_w of the penalty that holds weights at norm 1 within that loss. Default: 1e5. */
  readonly normWeight?: number;
}

/**
 * A-BIER, boosting independent embeddings robustly (Opitz et al., TPAMI 2018): three linear learners on the features of
 * one network. The output concatenates their embeddings, each scaled to a norm that equals its fraction of the
 * dimensions, as in the authors' code. Train it with `bierLoss`. Its own `penalty` keeps the learners independent.
 *
 * BN-Inception replaces the paper's GoogLeNet. It has 11,321,216 parameters, of which the regressors' 526,176 serve
 * only in training.
 *
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function bier(options: BierOptions = {}): Network {
  const { inputShape = [224, 224, 3], embeddingDimension = 512, widthMultiplier = 1, recompute = [] } = options;
  const { diversityWeight = 5e-5, normWeight = 1e5 } = options;
  const trunkOptions = { inputShape, embeddingDimension, widthMultiplier, recompute };
  warnOfUnknownOptions('bier', options, { ...trunkOptions, diversityWeight, normWeight });
  assertOptions({ ...trunkOptions, diversityWeight, normWeight });

  const table = networkTable();
  const name = networkName('bier', widthMultiplier);
  const stem = inceptionStem(table, trunkOptions);
  const modules = inceptionModules(table, trunkOptions, { inChannels: stem.channels, first: '3a', last: '5b' });
  const learners = LEARNER_FRACTIONS.map((fraction, m) => {
    const [path, dimension] = [`fc.${m}`, fraction * embeddingDimension];
    return { fraction, path, dimension, project: linear(table, path, modules.channels, dimension) };
  });
  // Each regressor has 512 hidden units at full width.
  const diversity =
    diversityWeight === 0 ? null : adversarialDiversity(table, learners, 512 * widthMultiplier, normWeight);

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const pooled_BC = tf.mean<Tensor2D>(modules.layer(stem.layer(images_BHWC, context), context), [1, 2]);
    const learnerEmbeddings = learners.map(({ fraction, project }) =>
      tf.mul<Tensor2D>(l2Normalize(project(pooled_BC, context)), fraction),
    );
    const embeddings_BD = tf.concat(learnerEmbeddings, 1);
    const result = { embeddings_BD, features_BD: embeddings_BD };
    if (diversity === null || !context.training) return result;
    return { ...result, penalty: ops.fp32(() => tf.mul<Scalar>(diversity(pooled_BC, context), diversityWeight)) };
  });
}

export const bierBackbone: BuiltInBackbone = defineBuiltIn({
  name: 'bier',
  options: {
    // A recipe defaults to plain BIER (0), whereas a direct call of `bier()` defaults to A-BIER (5e-5).
    diversityWeight: z
      .number()
      .min(0)
      .default(0)
      .describe('Weight λ_div of the adversarial loss of the bier backbone. A value above 0 makes it A-BIER.'),
  },
  weights: { names: 'pretrainedmodels', newLayers: /^(fc|regressors)\./ },
  build: bier,
});

function assertOptions(options: Required<BierOptions>): void {
  const { embeddingDimension, diversityWeight, normWeight } = options;
  const problems = inceptionProblems(options);
  if (embeddingDimension % 16 !== 0) {
    problems.push(
      `embeddingDimension must be a multiple of 16, to split it among the learners as 3:5:8, got ${embeddingDimension}`,
    );
  }
  if (!(diversityWeight >= 0)) problems.push(`diversityWeight must be at least 0, got ${diversityWeight}`);
  if (!(normWeight > 0)) problems.push(`normWeight must be above 0, got ${normWeight}`);
  if (problems.length > 0) throw new BackboneOptionsError('bier', problems);
}

interface Learner {
  /** The parameter path of its linear layer. */
  readonly path: string;
  readonly dimension: number;
  readonly project: Layer<Tensor2D>;
}

/**
 * Creates the adversarial loss of A-BIER (Opitz et al., TPAMI 2018), as a mean over the batch. For each pair of
 * learners i < j, a two-layer regressor g maximizes mean (f_i ⊙ g(f_j))². The learners get its gradient reversed, and
 * the trunk gets none. A penalty holds each input unit's outgoing weights at norm 1, and the regressors' biases at a
 * norm of at most 1.
 *
 * @param numHidden The size of a regressor's hidden layer.
 * @param normWeight The weight λ_w of that penalty. Without it, regressors would win by growing and learners by
 * shrinking.
 */
function adversarialDiversity(
  table: NetworkTable,
  learners: readonly Learner[],
  numHidden: number,
  normWeight: number,
): (pooled_BC: Tensor2D, context: ForwardContext) => Scalar {
  const pairs = learners.flatMap((target, i) => learners.slice(i + 1).map((source) => ({ source, target })));
  const regressors = pairs.map(({ source, target }, index) => {
    const paths = [`regressors.${index}.0`, `regressors.${index}.1`] as const;
    const hidden = linear(table, paths[0], source.dimension, numHidden);
    const regress = sequence(hidden, (x) => tf.relu(x), linear(table, paths[1], numHidden, target.dimension));
    return { source, target, paths, regress };
  });
  const regressorPaths = regressors.flatMap(({ paths }) => paths);

  return (pooled_BC, context) => {
    const embed = ({ project }: Learner): Tensor2D =>
      withReversedGradient(project(ops.stopGradient(pooled_BC), context));
    const squares = (name: string): Tensor => tf.square(parameterOf(context, name));
    const similarities = regressors.map(({ source, target, regress }) =>
      tf.mean(tf.square(tf.mul(embed(target), regress(embed(source), context)))),
    );
    // The penalties are mean (‖row‖² − 1)² for a weight [in, out], and max(0, ‖b‖² − 1) for a bias.
    const weightPenalties = [...learners.map(({ path }) => path), ...regressorPaths].map((path) =>
      tf.mean(tf.square(tf.sub(tf.sum(squares(`${path}.weight`), 1), 1))),
    );
    const biasPenalties = regressorPaths.map((path) => tf.relu(tf.sub(tf.sum(squares(`${path}.bias`)), 1)));
    return tf.sub(tf.mul(tf.addN([...weightPenalties, ...biasPenalties]), normWeight), tf.addN(similarities));
  };
}

/** 2 · x.detach() − x has the value x and the derivative −1. */
function withReversedGradient(x_BE: Tensor2D): Tensor2D {
  return tf.sub(tf.mul(ops.stopGradient(x_BE), 2), x_BE);
}
