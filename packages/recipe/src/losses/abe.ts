import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { checkSplit, memory, type MemoryRecipe } from './shared-options.ts';

interface Options {
  learners: number;
  margin: number;
  divergenceMargin: number;
  divergenceWeight: number;
  memory: MemoryRecipe | null;
}

/** Registers the ABE loss for recipes. `memory` is a cross-batch memory of recent embeddings. */
export const abe: BuiltInLoss<'abe', Options> = registerLoss({
  name: 'abe',
  description: 'Contrastive and divergence losses of an attention-based ensemble (ABE).',
  level: 'pair',
  options: {
    learners: z
      .int()
      .min(2)
      .default(8)
      .describe('Number M of learners whose embeddings are concatenated. The abe backbone has 8.'),
    margin: z.number().positive().default(1).describe('Squared distance m_c beyond which a negative pair has no loss.'),
    divergenceMargin: z
      .number()
      .positive()
      .default(1)
      .describe('Squared distance m_div that the embeddings of one image by two learners should keep.'),
    divergenceWeight: z.number().min(0).default(1).describe('Weight λ_div of the divergence loss.'),
    memory,
  },
  check: ({ learners }, context) => checkSplit('learners', learners, context),
  build: ({ options: { memory: _memory, ...options }, library }) => library.abeLoss(options),
});
