import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';

export const nPair: BuiltInLoss<'n-pair', { normWeight: number }> = registerLoss({
  name: 'n-pair',
  description: 'N-pair loss.',
  level: 'pair',
  options: {
    normWeight: z
      .number()
      .min(0)
      .default(0.002)
      .describe('Weight of the penalty on the squared L2 norm of the embeddings.'),
  },
  check(_options, { sampler }) {
    if (typeof sampler === 'object' && sampler.K === 2) return [];
    const given = typeof sampler === 'object' ? `K ${sampler.K}` : sampler;
    return [
      `data.sampler: n-pair takes one anchor and one positive of each class, so use a P×K sampler with K 2 instead of ${given}`,
    ];
  },
  build: ({ options, library }) => library.nPairLoss(options),
});
