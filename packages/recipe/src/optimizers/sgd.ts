import * as z from 'zod';
import { nonNegative } from '../value-schemas.ts';
import type { Optimizer } from './optimizer.ts';

export const sgd: Optimizer<{ momentum: number; nesterov: boolean }, 'momentum'> = {
  description: 'SGD with momentum, like torch.optim.SGD.',
  options: {
    momentum: nonNegative.lt(1).default(0.9).describe('Momentum factor.'),
    nesterov: z.boolean().default(false).describe('Uses Nesterov momentum.'),
  },
  slots: ['momentum'],
  rateScaling: 'linear',
  canFlattenOnCpu: true,
  biasCorrections: [],
  update({ momentum, nesterov }, { tf, learningRate, gradientWithDecay, read, write, fusedSgd }) {
    if (fusedSgd !== null) return fusedSgd({ slot: 'momentum', momentum, nesterov });
    const weights = read('weights');
    const gradient = gradientWithDecay();
    const buffer = tf.add(tf.mul(read('momentum'), momentum), gradient);
    const direction = nesterov ? tf.add(gradient, tf.mul(buffer, momentum)) : buffer;
    write('momentum', buffer);
    write('weights', tf.sub(weights, tf.mul(learningRate, direction)));
  },
};
