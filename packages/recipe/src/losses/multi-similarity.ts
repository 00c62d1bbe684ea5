import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { memory, type MemoryRecipe } from './shared-options.ts';

interface Options {
  alpha: number;
  beta: number;
  base: number;
  epsilon: number | null;
  /** The cross-batch memory (XBM), a queue of earlier embeddings that each batch is also compared with. */
  memory: MemoryRecipe | null;
}

export const multiSimilarity: BuiltInLoss<'multi-similarity', Options> = registerLoss({
  name: 'multi-similarity',
  description: 'Multi-similarity loss.',
  level: 'pair',
  options: {
    alpha: z.number().positive().default(2).describe('Scale α of the positive pairs.'),
    beta: z.number().positive().default(50).describe('Scale β of the negative pairs.'),
    base: z.number().default(0.5).describe('Similarity offset λ.'),
    epsilon: z.number().nullable().default(0.1).describe('Margin ε of the pair miner. null uses all pairs.'),
    memory,
  },
  build: ({ options: { memory: _memory, ...options }, library }) => library.multiSimilarityLoss(options),
});
