import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { checkSplit } from './shared-options.ts';

interface Options {
  hardShares: readonly number[];
  margin: number;
  negativeWeight: number;
}

/** Registers HDC as a loss for recipes. `check` ensures one equal slice of the embedding for each level. */
export const hdc: BuiltInLoss<'hdc', Options> = registerLoss({
  name: 'hdc',
  description: 'Contrastive loss of a hard-aware deeply cascaded embedding (HDC).',
  level: 'pair',
  options: {
    hardShares: z
      .array(z.number().gt(0).max(1))
      .min(1)
      .default([1, 0.5, 0.2])
      .describe('Fraction of the hardest pairs that each level of the cascade trains on.'),
    margin: z.number().positive().default(1).describe('Squared distance beyond which a negative pair has no loss.'),
    negativeWeight: z.number().positive().default(10).describe('Weight of the loss of negative pairs.'),
  },
  check: ({ hardShares }, context) => checkSplit('hardShares', hardShares.length, context),
  build: ({ options, library }) => library.hdcLoss(options),
});
