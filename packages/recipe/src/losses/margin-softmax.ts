import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { labelSmoothing, scale } from './shared-options.ts';

type Options = { scale: number; margin: number; labelSmoothing?: number | undefined };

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
    labelSmoothing,
  },
} as const;

export const amSoftmax: BuiltInLoss<'am-softmax', Options> = registerLoss({
  name: 'am-softmax',
  ...shared,
  build: ({ options, library }) => library.amSoftmaxLoss(libraryOptions(options)),
});

export const arcFace: BuiltInLoss<'arcface', Options> = registerLoss({
  name: 'arcface',
  ...shared,
  build: ({ options, library }) => library.arcFaceLoss(libraryOptions(options)),
});

function libraryOptions({ scale, margin, labelSmoothing = 0 }: Options) {
  return { gamma: scale, margin, labelSmoothing };
}
