import { BUILT_IN_BACKBONES, type Network } from '@circlet/backbone';
import { isVit, vitNameMap } from './vit-names.ts';

/** Whose names a file has. */
export const WEIGHT_NAMES = [
  'circlet',
  'insightface',
  'torchvision',
  'timm',
  'transformers',
  'fast-reid',
  'pretrainedmodels',
  'dinov2',
] as const;

export type WeightNames = (typeof WEIGHT_NAMES)[number];

/** How one source calls the tensors of a network. Layouts are PyTorch's but for Circlet's own. */
export interface NameMap {
  /** Our name for one of theirs; null for what has no part in embeddings: a classifier, counters. */
  toOurs(name: string): string | null;
  /** Their name for one of ours. */
  toTheirs(name: string): string;
  /** What their files need not have; it then begins as in any training. */
  isOptional(name: string): boolean;
  /** What is left out where it does not fit: a classifier of theirs has the name of an embedding of ours. */
  mayNotFit(name: string): boolean;
  /** Whether it is a convolution over images whose channels theirs has as BGR; ours are RGB. */
  isOverBgr(name: string): boolean;
}

/** Batch norms of PyTorch count the batches they have seen. */
const COUNTER = /(^|\.)num_batches_tracked$/;

/** The usual names of a classifier or a margin head, of a loss with parameters, and of the constants that trainers keep beside a network. */
const TRAINING_ONLY =
  /^(classif\w*|cls(_\w+)?|(fc|id|aux)_?(cls|class\w*|id)|head|logits?|last_linear|(arc|cos|ada|mag|sphere)_?(face|margin)\w*|margin\w*|(metric|partial|softmax)_fc|\w*(loss|criterion)\w*|proxies|centers|n_averaged|(pixel_)?(mean|std))(\.|$)/i;

/** Whether a tensor that has no place in the network can be left out without changing the embeddings. */
export function isTrainingOnly(name: string): boolean {
  return TRAINING_ONLY.test(name);
}

const never = (): boolean => false;

/** Returns a test for the parameters that built-in backbones add to the pretrained networks of a library. */
function isNewLayer(names: WeightNames): (name: string) => boolean {
  return (name) => BUILT_IN_BACKBONES.some(({ weights }) => weights.names === names && weights.newLayers?.test(name));
}

const same: NameMap = {
  toOurs: (name) => (COUNTER.test(name) ? null : name),
  toTheirs: (name) => name,
  isOptional: never,
  mayNotFit: never,
  isOverBgr: never,
};

/** ResNet50 of torchvision and timm, and what begins with it: `fc` is the classifier of ImageNet; what stands behind the pooling here is not in it. */
const classifierNet: NameMap = {
  ...same,
  isOptional: isNewLayer('torchvision'),
  mayNotFit: (name) => name.startsWith('fc.'),
};

/** The layers of ResNet50 in Hugging Face's transformers (models/resnet/modeling_resnet.py), and here. */
const TRANSFORMERS_LAYERS: readonly (readonly [theirs: string, ours: string])[] = [
  ['resnet.embedder.embedder.convolution', 'conv1'],
  ['resnet.embedder.embedder.normalization', 'bn1'],
  ...[3, 4, 6, 3].flatMap((numBlocks, stage) =>
    Array.from({ length: numBlocks }, (_, block) => {
      const [theirs, ours] = [`resnet.encoder.stages.${stage}.layers.${block}`, `layer${stage + 1}.${block}`];
      return [
        [`${theirs}.shortcut.convolution`, `${ours}.downsample.0`],
        [`${theirs}.shortcut.normalization`, `${ours}.downsample.1`],
        ...[0, 1, 2].flatMap((layer) => [
          [`${theirs}.layer.${layer}.convolution`, `${ours}.conv${layer + 1}`],
          [`${theirs}.layer.${layer}.normalization`, `${ours}.bn${layer + 1}`],
        ]),
      ] as [string, string][];
    }).flat(),
  ),
  ['classifier.1', 'fc'],
];

/** With the layer of a parameter called otherwise, where it is among `layers`. */
function renamed(name: string, layers: ReadonlyMap<string, string>): string {
  const end = name.lastIndexOf('.');
  const layer = layers.get(name.slice(0, end));
  return layer === undefined ? name : `${layer}${name.slice(end)}`;
}

const fromTransformers = new Map(TRANSFORMERS_LAYERS);
const toTransformers = new Map(TRANSFORMERS_LAYERS.map(([theirs, ours]) => [ours, theirs]));

/** As microsoft/resnet-50 has it. A file of the network without its classifier has no `resnet.` before its names. */
const transformers: NameMap = {
  ...classifierNet,
  toOurs(name) {
    if (COUNTER.test(name)) return null;
    return renamed(/^(embedder|encoder)\./.test(name) ? `resnet.${name}` : name, fromTransformers);
  },
  toTheirs: (name) => renamed(name, toTransformers),
};

/** `heads.bottleneck` is a sequence whose first entry is the norm; a recipe with a linear layer before it has a convolution there. */
const FAST_REID_NECK = 'heads.bottleneck.0.';

/** fast-reid, fastreid/modeling: `backbone`, `heads`, and the constants that images are normalised with. */
const fastReid: NameMap = {
  ...same,
  toOurs(name) {
    if (COUNTER.test(name) || /^(pixel_mean|pixel_std|heads\.(weight|classifier\.|cls_layer\.))/.test(name))
      return null;
    if (name.startsWith('backbone.')) return name.slice('backbone.'.length);
    if (name.startsWith(FAST_REID_NECK)) return `bottleneck.${name.slice(FAST_REID_NECK.length)}`;
    // Earlier versions of fast-reid call the neck `bnneck`.
    if (name.startsWith('heads.bnneck.')) return name.replace('heads.bnneck.', 'bottleneck.');
    return name === 'heads.pool_layer.p' ? 'pool.p' : name;
  },
  toTheirs(name) {
    if (name.startsWith('bottleneck.')) return `${FAST_REID_NECK}${name.slice('bottleneck.'.length)}`;
    return name === 'pool.p' ? 'heads.pool_layer.p' : `backbone.${name}`;
  },
};

/** BN-Inception of Cadene/pretrained-models.pytorch: `last_linear` is the classifier of ImageNet; linear layers here, ABE's masks and BIER's regressors are not in it. */
const pretrainedModels: NameMap = {
  ...same,
  toOurs: (name) => (COUNTER.test(name) || name.startsWith('last_linear.') ? null : name),
  isOptional: isNewLayer('pretrainedmodels'),
  isOverBgr: (name) => name === 'conv1_7x7_s2.weight',
};

/** Class weights of a Circlet run are of its own classes. */
const circlet: NameMap = { ...same, toOurs: (name) => (name === 'head.weight' ? null : name) };

const NAME_MAPS: Readonly<Record<WeightNames, NameMap>> = {
  circlet,
  // arcface_torch, backbones/iresnet.py: the names that ours follow.
  insightface: same,
  torchvision: classifierNet,
  timm: classifierNet,
  transformers,
  'fast-reid': fastReid,
  pretrainedmodels: pretrainedModels,
  dinov2: same,
};

/** Returns how a source names the tensors of this network. */
export function nameMapOf(network: Network, names: WeightNames): NameMap {
  return names !== 'circlet' && isVit(network) ? { ...same, ...vitNameMap(network, names) } : NAME_MAPS[names];
}

/** Whose names a network's own are like, by the family that its name begins with. */
export function usualNames(network: string): WeightNames {
  return BUILT_IN_BACKBONES.find(({ name }) => network.startsWith(name))?.weights.names ?? 'torchvision';
}

/** Whose names these look like, for a network of that name. */
export function guessNames(network: string, names: Iterable<string>, isCirclet: boolean): WeightNames {
  if (isCirclet) return 'circlet';
  const all = [...names];
  if (all.some((name) => name.startsWith('backbone.') || name.startsWith('heads.'))) return 'fast-reid';
  if (all.some((name) => /^(resnet\.)?embedder\./.test(name))) return 'transformers';
  return usualNames(network);
}
