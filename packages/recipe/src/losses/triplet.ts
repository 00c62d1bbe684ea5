import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { memory, type MemoryRecipe, normalize } from './shared-options.ts';

interface Options {
  margin: number;
  normalize: boolean;
  mining: 'batch-hard' | 'semi-hard';
  memory: MemoryRecipe | null;
}

/** Registers triplet loss for recipes. `memory` is a cross-batch memory of recent embeddings. */
export const triplet: BuiltInLoss<'triplet', Options> = registerLoss({
  name: 'triplet',
  description: 'Triplet loss with mining within the batch.',
  level: 'pair',
  options: {
    margin: z
      .number()
      .min(0)
      .default(0.3)
      .describe('Margin by which a negative should be farther away than a positive.'),
    normalize,
    mining: z.enum(['batch-hard', 'semi-hard']).default('batch-hard').describe('Strategy that selects the triplets.'),
    memory,
  },
  build: ({ options: { memory: _memory, ...options }, library }) =>
    library.tripletLoss({ ...options, mining: options.mining === 'batch-hard' ? 'hard' : 'semi-hard' }),
});
