import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { checkSplit } from './shared-options.ts';

interface Options {
  learners: readonly number[];
  scale: number;
  threshold: number;
  negativeCost: number;
  shrinkage: number;
}

/** Lets a recipe use BIER's loss, which trains slices of the embedding (learners) as a boosted ensemble. */
export const bier: BuiltInLoss<'bier', Options> = registerLoss({
  name: 'bier',
  description: 'Boosted binomial deviance of BIER.',
  level: 'pair',
  options: {
    learners: z
      .array(z.int().positive())
      .min(1)
      .default([3, 5, 8])
      .describe('Relative embedding sizes of the learners. The bier backbone has 3, 5 and 8.'),
    scale: z.number().positive().default(2).describe('Scale β₁ of the binomial deviance.'),
    threshold: z.number().default(0.5).describe('Cosine similarity β₂ that separates positive from negative pairs.'),
    negativeCost: z.number().positive().default(25).describe('Cost C of negative pairs relative to positive ones.'),
    shrinkage: z
      .number()
      .positive()
      .default(0.06)
      .describe('Boosting shrinkage: how strongly the result of one learner reweights the pairs for the next.'),
  },
  check({ learners }, context) {
    const numParts = learners.reduce((sum, size) => sum + size);
    return checkSplit('learners', numParts, context);
  },
  build: ({ options, library }) => library.bierLoss(options),
});
