import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { normalize } from './shared-options.ts';

export const liftedStructure: BuiltInLoss<'lifted-structure', { margin: number; normalize: boolean }> = registerLoss({
  name: 'lifted-structure',
  description: 'Lifted structured loss.',
  level: 'pair',
  options: {
    margin: z.number().min(0).default(1).describe('Margin α by which negatives should be farther away than positives.'),
    normalize,
  },
  build: ({ options, library }) => library.liftedStructureLoss(options),
});
