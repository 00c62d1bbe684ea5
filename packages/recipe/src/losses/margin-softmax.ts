import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { scale } from './shared-options.ts';

type Options = { scale: number; margin: number };

const shared = {
  description: 'Cross-entropy with a margin on the cosine (AM-Softmax, CosFace) or on the angle (ArcFace).',
  level: 'class',
  options: {
    scale: scale.default(64),
    margin: z
      .number()
      .min(0)
      .describe(
        'Additive margin. The baselines of the Circle loss paper use 0.35 for am-softmax and 0.5 (radians) for arcface.',
      ),
  },
} as const;

export const amSoftmax: BuiltInLoss<'am-softmax', Options> = registerLoss({
  name: 'am-softmax',
  ...shared,
  build: ({ options, library }) => library.amSoftmaxLoss({ gamma: options.scale, margin: options.margin }),
});

export const arcFace: BuiltInLoss<'arcface', Options> = registerLoss({
  name: 'arcface',
  ...shared,
  build: ({ options, library }) => library.arcFaceLoss({ gamma: options.scale, margin: options.margin }),
});
