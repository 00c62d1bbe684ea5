import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';

/** Lets a recipe use Proxy Anchor. Its proxies are the class weights, which must be sharded over ranks. */
export const proxyAnchor: BuiltInLoss<'proxy-anchor', { alpha: number; margin: number }> = registerLoss({
  name: 'proxy-anchor',
  description: 'Proxy Anchor loss.',
  level: 'class',
  options: {
    alpha: z.number().positive().default(32).describe('Scale α of the cosine similarities.'),
    margin: z.number().min(0).default(0.1).describe('Margin δ.'),
  },
  needsShardedHead: 'compares each proxy with the whole global batch',
  build: ({ options, library }) => library.proxyAnchorLoss(options),
});
