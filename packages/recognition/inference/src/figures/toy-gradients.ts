import type { ClassLevelLoss, PairLevelLoss } from '@circlet/loss';
import type { DeviceTensor, Engine } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';

// This file computes loss gradients for the Circle loss paper's Fig. 2. `ports: false` compiles without collective ops.
// Shapes: B = states, which are the points (s_p, s_n) of the plot. A digit is an axis of that size: `_23` is [2, 3].

/** A point of the plot: the two cosines of an anchor that has one positive and one negative. */
export interface State {
  /** s_p, the cosine to the positive. */
  readonly positive: number;
  /** s_n, the cosine to the negative. */
  readonly negative: number;
}

/** ∂L/∂s_p and ∂L/∂s_n, a value for each state. */
export interface ToyGradients {
  readonly positive: readonly number[];
  readonly negative: readonly number[];
}

/**
 * Returns the gradients of a class-level loss with two classes, whose cosines are s_p and s_n. The engine is the
 * TensorFlow runtime, and `compile` traces a function into a graph, like `torch.compile`.
 */
export async function classGradients(
  engine: Engine,
  loss: ClassLevelLoss,
  states: readonly State[],
): Promise<ToyGradients> {
  const numStates = states.length;
  using program = engine.compile({
    name: `gradients of ${loss.name} at ${numStates} states`,
    inputs: { logits_B2: { shape: [numStates, 2], dtype: 'float32' } },
    variables: {},
    precision: 'fp32',
    ports: false,
    body({ inputs: { logits_B2 } }) {
      const labels_B = tf.zeros<tf.Rank.R1>([numStates], 'int32');
      const total = (logits: tf.Tensor): tf.Tensor => tf.sum(loss(logits as tf.Tensor2D, labels_B).losses_B);
      return { gradient: tf.grad(total)(logits_B2!) };
    },
  });
  const logits = Float32Array.from(states.flatMap(({ positive, negative }) => [positive, negative]));
  const values = await gradientOf(await program.run({ logits_B2: logits }));
  return {
    positive: states.map((_, index) => values[2 * index] ?? NaN),
    negative: states.map((_, index) => values[2 * index + 1] ?? NaN),
  };
}

/**
 * Returns the gradients of a pair-level loss with respect to the two cosines. The batch has three samples: the anchor
 * (1, 0, 0), and a positive and a negative at these cosines to it, in separate planes.
 */
export async function pairGradients(
  engine: Engine,
  loss: PairLevelLoss,
  states: readonly State[],
): Promise<ToyGradients> {
  using program = engine.compile({
    name: `gradients of ${loss.name}`,
    inputs: { state_2: { shape: [2], dtype: 'float32' } },
    variables: {},
    precision: 'fp32',
    ports: false,
    body({ inputs: { state_2 } }) {
      const anchor_13 = tf.tensor2d([1, 0, 0], [1, 3]);
      const labels_3 = tf.tensor1d([0, 0, 1], 'int32');
      const planes_23 = tf.tensor2d([0, 1, 0, 0, 0, 1], [2, 3]);
      const anchorLoss = (cosines_2: tf.Tensor): tf.Tensor => {
        const cosines_21 = tf.reshape(cosines_2, [2, 1]);
        const sines_21 = tf.sqrt(tf.sub(1, tf.square(cosines_21)));
        const others_23 = tf.add<tf.Tensor2D>(tf.mul(cosines_21, anchor_13), tf.mul(sines_21, planes_23));
        return tf.sum(tf.slice1d(loss(tf.concat2d([anchor_13, others_23], 0), labels_3).losses_B, 0, 1));
      };
      return { gradient: tf.grad(anchorLoss)(state_2!) };
    },
  });
  const positives: number[] = [];
  const negatives: number[] = [];
  for (const { positive, negative } of states) {
    const values = await gradientOf(await program.run({ state_2: Float32Array.of(positive, negative) }));
    positives.push(values[0] ?? NaN);
    negatives.push(values[1] ?? NaN);
  }
  return { positive: positives, negative: negatives };
}

async function gradientOf({ gradient }: Readonly<Record<string, DeviceTensor>>): Promise<Float32Array> {
  using value = gradient!;
  return (await value.read()) as Float32Array;
}
