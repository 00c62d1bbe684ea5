import { type BuiltInLoss, registerLoss } from './register.ts';
import { scale } from './shared-options.ts';

export const normFace: BuiltInLoss<'normface', { scale: number }> = registerLoss({
  name: 'normface',
  description: 'Cross-entropy on scaled cosine similarities (NormFace).',
  level: 'class',
  options: { scale: scale.default(30) },
  build: ({ options, library }) => library.normFaceLoss({ gamma: options.scale }),
});
