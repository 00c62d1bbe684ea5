import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';

export const softmax: BuiltInLoss<'softmax', { labelSmoothing: number }> = registerLoss({
  name: 'softmax',
  description: 'Cross-entropy of a linear classifier.',
  level: 'class',
  options: { labelSmoothing: z.number().min(0).lt(1).default(0).describe('Label smoothing, as in CrossEntropyLoss.') },
  build: ({ options, library }) => library.softmaxLoss(options),
});
