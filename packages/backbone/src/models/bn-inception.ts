import { BackboneOptionsError } from '../errors.ts';
import type { ImageShape } from '../input-size.ts';
import { linear, sequence } from '../layers/layers.ts';
import { globalPool, type Pooling, poolingProblems } from '../layers/pooling.ts';
import type { Network } from '../network.ts';
import { networkName, networkOf, networkTable } from '../network-table.ts';
import { inceptionModules, inceptionProblems, inceptionStem } from './bn-inception-trunk.ts';

export interface BnInceptionOptions {
  /** [height, width, channels]; sides whose quarter of the half, rounded down, is a multiple of 4: 32, 224, 227, 256. Default [224, 224, 3]. */
  readonly inputShape?: ImageShape;
  /** Default 'maximum', as Multi-Similarity loss has it. */
  readonly pooling?: Pooling;
  /** Of the linear layer behind the pooling. Default 512. */
  readonly embeddingDimension?: number;
  /** Factor on all channels, which are multiples of 32. Default 1. */
  readonly widthMultiplier?: number;
  /** 1, 2, 3 for the modules 3a–3c, 4a–4e, 5a–5b: those that keep only their input for the backward pass. Default: none. */
  readonly recompute?: readonly number[];
}

/**
 * BN-Inception (Ioffe & Szegedy, ICML 2015) as retrieval uses it: the Caffe model of ImageNet up to its 1,024 features, global
 * pooling, a linear layer. Names and arithmetic are those of Cadene/pretrained-models.pytorch and msight-tech/research-ms-loss;
 * their weights take BGR images of 0 to 255 minus 104, 117, 128.
 *
 * 10,270,240 parameters without the linear layer; with ImageNet's classifier of 1,000 classes 11,295,240.
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) naming every bad option
 */
export function bnInception(options: BnInceptionOptions = {}): Network {
  const {
    inputShape = [224, 224, 3],
    pooling = 'maximum',
    embeddingDimension = 512,
    widthMultiplier = 1,
    recompute = [],
  } = options;
  const trunk = { inputShape, embeddingDimension, widthMultiplier, recompute };
  const problems = [...inceptionProblems(trunk), ...poolingProblems(pooling)];
  if (problems.length > 0) throw new BackboneOptionsError('bn-inception', problems);

  const table = networkTable();
  const name = networkName('bn-inception', widthMultiplier);
  const stem = inceptionStem(table, trunk);
  const modules = inceptionModules(table, trunk, { from: stem.channels, first: '3a', last: '5b' });
  const convolutions = sequence(stem.layer, modules.layer);
  const pool = globalPool(table, pooling);
  const project = linear(table, 'fc', modules.channels, embeddingDimension);

  return networkOf(table, { name, inputShape, embeddingDimension }, (images_BHWC, context) => {
    const embeddings_BD = project(pool(convolutions(images_BHWC, context), context), context);
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}
