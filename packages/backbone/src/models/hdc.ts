import { warnOfUnknownOptions } from '@circlet/common/internal';
import { type BuiltInBackbone, defineBuiltIn } from '../define-built-in.ts';
import { BackboneOptionsError } from '../errors.ts';
import { l2Normalize, linear } from '../layers/layers.ts';
import { networkName, networkOf, networkTable } from '../network-table.ts';
import type { Network } from '../network.ts';
import { partsProblems } from '../option-checks.ts';
import { tf } from '../runtime.ts';
import {
  inceptionModules,
  type InceptionOptions,
  type InceptionPart,
  inceptionProblems,
  inceptionStem,
} from './bn-inception.ts';

// Shapes: B = images, H, W = height and width, C = channels, D = embedding dimension over all levels.

/** Each level covers these Inception modules, and ends where GoogLeNet has a classifier. */
const LEVELS = [
  { first: '3a', last: '4a' },
  { first: '4b', last: '4d' },
  { first: '4e', last: '5b' },
];

/** The options of `bnInception`. `embeddingDimension` covers all three levels, and its default is 384. */
export type HdcOptions = Partial<InceptionOptions>;

/**
 * HDC, the hard-aware deeply cascaded embedding (Yuan et al., ICCV 2017): one network with an embedding at three
 * depths. The output concatenates these L2-normalized embeddings, the shallowest first. Train it with `hdcLoss`.
 *
 * BN-Inception replaces the paper's GoogLeNet. It has no auxiliary classifiers whose layers the first two levels could
 * reuse, so each level is global average pooling and a linear layer. It has 10,553,248 parameters.
 *
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function hdc(options: HdcOptions = {}): Network {
  const { inputShape = [224, 224, 3], embeddingDimension = 384, widthMultiplier = 1, recompute = [] } = options;
  const trunkOptions = { inputShape, embeddingDimension, widthMultiplier, recompute };
  warnOfUnknownOptions('hdc', options, trunkOptions);
  const problems = [...inceptionProblems(trunkOptions), ...partsProblems(embeddingDimension, LEVELS.length, 'level')];
  if (problems.length > 0) throw new BackboneOptionsError('hdc', problems);

  const table = networkTable();
  const name = networkName('hdc', widthMultiplier);
  const stem = inceptionStem(table, trunkOptions);
  const parts: InceptionPart[] = [];
  for (const range of LEVELS) {
    parts.push(inceptionModules(table, trunkOptions, { inChannels: (parts.at(-1) ?? stem).channels, ...range }));
  }
  const levels = parts.map(({ layer, channels }, level) => ({
    layer,
    project: linear(table, `fc.${level}`, channels, embeddingDimension / LEVELS.length),
  }));

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    let map_BHWC = stem.layer(images_BHWC, context);
    const levelEmbeddings = levels.map(({ layer, project }) => {
      map_BHWC = layer(map_BHWC, context);
      return l2Normalize(project(tf.mean(map_BHWC, [1, 2]), context));
    });
    const embeddings_BD = tf.concat(levelEmbeddings, 1);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}

export const hdcBackbone: BuiltInBackbone = defineBuiltIn({
  name: 'hdc',
  weights: { names: 'pretrainedmodels', newLayers: /^fc\./ },
  build: hdc,
});
