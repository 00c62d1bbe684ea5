import { type BuiltInLoss, registerLoss } from './register.ts';
import { scale } from './shared-options.ts';

/** Registers NormFace for recipes. It is class-level: it compares samples with class weights. */
export const normFace: BuiltInLoss<'normface', { scale: number }> = registerLoss({
  name: 'normface',
  description: 'Cross-entropy on scaled cosine similarities (NormFace).',
  level: 'class',
  options: { scale: scale.default(30) },
  build: ({ options, library }) => library.normFaceLoss({ gamma: options.scale }),
});
