import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { scale } from './shared-options.ts';

interface Options {
  scale: number;
  margin: number;
  centers: number;
}

export const subCenterArcFace: BuiltInLoss<'subcenter-arcface', Options> = registerLoss({
  name: 'subcenter-arcface',
  description: 'ArcFace with several centers per class, for noisy labels.',
  level: 'class',
  options: {
    scale: scale.default(64),
    margin: z.number().min(0).default(0.5).describe('Additive angular margin in radians.'),
    centers: z.int().positive().default(3).describe('Number K of sub-centers per class.'),
  },
  build: ({ options: { scale: gamma, ...options }, library }) => library.subCenterArcFaceLoss({ ...options, gamma }),
});
