import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { memory, type MemoryRecipe } from './shared-options.ts';

export const contrastive: BuiltInLoss<'contrastive', { margin: number; memory: MemoryRecipe | null }> = registerLoss({
  name: 'contrastive',
  description: 'Contrastive loss on pairs.',
  level: 'pair',
  options: {
    margin: z.number().min(0).default(0.5).describe('Distance beyond which a negative pair has no loss.'),
    memory,
  },
  build: ({ options: { memory: _memory, ...options }, library }) => library.contrastiveLoss(options),
});
