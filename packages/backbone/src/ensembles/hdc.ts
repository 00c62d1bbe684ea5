import * as tf from '@tensorflow/tfjs-core';
import { BackboneOptionsError } from '../errors.ts';
import { linear } from '../layers/layers.ts';
import { ofUnitLength } from '../layers/unit-length.ts';
import {
  inceptionModules,
  type InceptionOptions,
  type InceptionPart,
  inceptionProblems,
  inceptionStem,
} from '../models/bn-inception-trunk.ts';
import type { Network } from '../network.ts';
import { networkName, networkOf, networkTable } from '../network-table.ts';
import { partsProblems } from '../option-checks.ts';

// Shapes: B = images, H, W = height and width, C = channels, D = dimensions of all levels.

/** The modules of each level: it ends where GoogLeNet has a classifier. */
const LEVELS = [
  { first: '3a', last: '4a' },
  { first: '4b', last: '4d' },
  { first: '4e', last: '5b' },
];

/** As for `bnInception`; `embeddingDimension` is that of the three levels side by side, by default 384. */
export type HdcOptions = Partial<InceptionOptions>;

/**
 * HDC, the hard-aware deeply cascaded embedding (Yuan et al., ICCV 2017): one network that gives an embedding at three depths. What comes
 * out are these side by side, the shallowest first, each of length 1. It is trained by `hdcLoss` of @circlet/loss.
 *
 * BN-Inception stands in the place of the paper's GoogLeNet. It has no side classifiers whose layers the first two levels could take over:
 * each level is an average over its map and a linear layer.
 *
 * 10,553,248 parameters.
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function hdc(options: HdcOptions = {}): Network {
  const { inputShape = [224, 224, 3], embeddingDimension = 384, widthMultiplier = 1, recompute = [] } = options;
  const trunk = { inputShape, embeddingDimension, widthMultiplier, recompute };
  const problems = [...inceptionProblems(trunk), ...partsProblems(embeddingDimension, LEVELS.length, 'level')];
  if (problems.length > 0) throw new BackboneOptionsError('hdc', problems);

  const table = networkTable();
  const name = networkName('hdc', widthMultiplier);
  const stem = inceptionStem(table, trunk);
  const parts: InceptionPart[] = [];
  for (const range of LEVELS) {
    parts.push(inceptionModules(table, trunk, { from: (parts.at(-1) ?? stem).channels, ...range }));
  }
  const levels = parts.map(({ layer, channels }, level) => ({
    layer,
    project: linear(table, `fc.${level}`, channels, embeddingDimension / LEVELS.length),
  }));

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    let map_BHWC = stem.layer(images_BHWC, context);
    const ofLevels = levels.map(({ layer, project }) => {
      map_BHWC = layer(map_BHWC, context);
      return ofUnitLength(project(tf.mean(map_BHWC, [1, 2]), context));
    });
    const embeddings_BD = tf.concat(ofLevels, 1);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}
