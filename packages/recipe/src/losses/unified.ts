import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { memory, type MemoryRecipe, mining, type MiningRecipe } from './shared-options.ts';

interface Options {
  gamma: number;
  margin: number;
  mining: MiningRecipe | null;
  memory: MemoryRecipe | null;
}

export const unified: BuiltInLoss<'unified', Options> = registerLoss({
  name: 'unified',
  description: 'The unified pair loss of Eq. 1 in the Circle loss paper.',
  level: 'pair',
  options: {
    gamma: z.number().positive().describe('Scale γ.'),
    margin: z.number().describe('Margin m.'),
    mining,
    memory,
  },
  build: ({ options: { mining: miner, memory: _memory, ...options }, library }) =>
    library.unifiedLoss({ ...options, ...(miner && { mining: miner }) }),
});
