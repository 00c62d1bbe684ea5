// Importing this file does not load tfjs. To build a network, import the package's index too.
import type { BuiltInBackbone } from './define-built-in.ts';
import { abeBackbone } from './models/abe.ts';
import { bierBackbone } from './models/bier.ts';
import { bnInceptionBackbone } from './models/bn-inception.ts';
import { hdcBackbone } from './models/hdc.ts';
import { iresnetBackbone } from './models/iresnet.ts';
import { mgnBackbone } from './models/mgn.ts';
import { mobileFaceNetBackbone } from './models/mobilefacenet.ts';
import { pcbBackbone } from './models/pcb.ts';
import { resnetBackbones } from './models/resnet.ts';
import { vitBackbone } from './models/vit.ts';

export { resnetFeatures } from './models/resnet.ts';
export { vitFeatures, type VitRecipe } from './models/vit.ts';

/** The backbones that a recipe can name without a plugin. The recipe's schema, the trainer and the weight importer read this list. */
export const BUILT_IN_BACKBONES: readonly BuiltInBackbone[] = [
  iresnetBackbone,
  mobileFaceNetBackbone,
  ...resnetBackbones,
  bnInceptionBackbone,
  abeBackbone,
  hdcBackbone,
  bierBackbone,
  mgnBackbone,
  pcbBackbone,
  vitBackbone,
];
