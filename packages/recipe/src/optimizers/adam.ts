import type { Tensor } from '@tensorflow/tfjs-core';
import { nonNegative, positive } from '../value-schemas.ts';
import type { Optimizer } from './optimizer.ts';

type Adam = Optimizer<{ beta1: number; beta2: number; epsilon: number }, 'first' | 'second'>;

/** Adam (Kingma & Ba 2015) adds the weight decay to the gradient. */
export const adam: Adam = adamWith({ description: 'Adam, like torch.optim.Adam.', isDecoupled: false });

/** AdamW (Loshchilov & Hutter 2019) shrinks the weights before the step. */
export const adamw: Adam = adamWith({ description: 'AdamW, like torch.optim.AdamW.', isDecoupled: true });

function adamWith({ description, isDecoupled }: { description: string; isDecoupled: boolean }): Adam {
  const slots = ['first', 'second'] as const;
  return {
    description,
    options: {
      beta1: nonNegative.lt(1).default(0.9).describe('Decay rate of the first moment.'),
      beta2: nonNegative.lt(1).default(0.999).describe('Decay rate of the second moment.'),
      epsilon: positive.default(1e-8).describe('Term that is added to the denominator for numerical stability.'),
    },
    slots,
    rateScaling: 'sqrt',
    canFlattenOnCpu: false,
    biasCorrections: [({ beta1 }, t) => 1 / (1 - beta1 ** t), ({ beta2 }, t) => Math.sqrt(1 - beta2 ** t)],
    update({ beta1, beta2, epsilon }, context) {
      const { tf, learningRate, read, write, fusedAdam } = context;
      if (fusedAdam !== null) return fusedAdam({ slots, beta1, beta2, epsilon, isDecoupled });
      const [firstCorrection, secondCorrection] = context.corrections as [Tensor, Tensor];
      const weights = read('weights');
      const gradient = isDecoupled ? context.gradient : context.gradientWithDecay();
      const first = tf.add(tf.mul(read('first'), beta1), tf.mul(gradient, 1 - beta1));
      const second = tf.add(tf.mul(read('second'), beta2), tf.mul(tf.square(gradient), 1 - beta2));
      const denominator = tf.add(tf.div(tf.sqrt(second), secondCorrection), epsilon);
      const shrunk = isDecoupled ? context.decayedWeights() : weights;
      write('first', first);
      write('second', second);
      write('weights', tf.sub(shrunk, tf.mul(tf.mul(learningRate, firstCorrection), tf.div(first, denominator))));
    },
  };
}
