import { stopGradient } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { type Layer, linear, parameterOf, sequence } from '../layers/layers.ts';
import type { ForwardContext } from '../network.ts';
import type { NetworkTable } from '../network-table.ts';

// Shapes: B = images, C = channels, E = dimensions of one learner.

export interface Learner {
  /** Of its linear layer. */
  readonly path: string;
  readonly dimension: number;
  readonly project: Layer<tf.Tensor2D>;
}

/**
 * The adversarial loss of A-BIER (Opitz et al., TPAMI 2018), a mean over the batch. For each two learners i < j a regressor g of two layers
 * makes mean (f_i ⊙ g(f_j))² large; the learners get its gradient reversed, and the network below them none. Of all these layers the weights
 * that leave one unit are held to length 1, and the regressors' biases to 1 at most.
 *
 * @param numHidden units between a regressor's layers
 * @param normWeight λ_w: without a firm hold on the weights, regressors would win by growing and learners by shrinking
 */
export function adversarialDiversity(
  table: NetworkTable,
  learners: readonly Learner[],
  numHidden: number,
  normWeight: number,
): (pooled_BC: tf.Tensor2D, context: ForwardContext) => tf.Scalar {
  const pairs = learners.flatMap((to, i) => learners.slice(i + 1).map((from) => ({ from, to })));
  const regressors = pairs.map(({ from, to }, index) => {
    const paths = [`regressors.${index}.0`, `regressors.${index}.1`] as const;
    const hidden = linear(table, paths[0], from.dimension, numHidden);
    return {
      from,
      to,
      paths,
      regress: sequence(hidden, (x) => tf.relu(x), linear(table, paths[1], numHidden, to.dimension)),
    };
  });
  const ofRegressors = regressors.flatMap(({ paths }) => paths);

  return (pooled_BC, context) => {
    const embed = ({ project }: Learner): tf.Tensor2D =>
      withReversedGradient(project(stopGradient(pooled_BC), context));
    const squares = (name: string): tf.Tensor => tf.square(parameterOf(context, name));
    const similarities = regressors.map(({ from, to, regress }) =>
      tf.mean(tf.square(tf.mul(embed(to), regress(embed(from), context)))),
    );
    const ofWeights = [...learners.map(({ path }) => path), ...ofRegressors].map((path) =>
      tf.mean(tf.square(tf.sub(tf.sum(squares(`${path}.weight`), 1), 1))),
    );
    const ofBiases = ofRegressors.map((path) => tf.relu(tf.sub(tf.sum(squares(`${path}.bias`)), 1)));
    return tf.sub(tf.mul(tf.addN([...ofWeights, ...ofBiases]), normWeight), tf.addN(similarities));
  };
}

function withReversedGradient(x_BE: tf.Tensor2D): tf.Tensor2D {
  return tf.sub(tf.mul(stopGradient(x_BE), 2), x_BE);
}
