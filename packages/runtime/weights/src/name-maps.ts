import { BUILT_IN_BACKBONES, type Network } from '@circlet/backbone';
import { isVit, vitNameMap } from './vit-names.ts';

/** The libraries whose parameter names a weights file may use. */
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

/** Translates between a library's parameter names and Circlet's. All libraries but Circlet use PyTorch's layouts. */
export interface NameMap {
  /** Returns Circlet's name, or null for a tensor that embeddings do not need, such as a classifier or a counter. */
  toCirclet(name: string): string | null;
  /** Returns the library's name. */
  toLibrary(name: string): string;
  /** Tells whether a file may lack the parameter, which then keeps its initial values. */
  isOptional(name: string): boolean;
  /** Tells whether a shape mismatch skips the tensor, as for a classifier with the name of the embedding layer. */
  skipsMismatch(name: string): boolean;
  /** Tells whether the parameter is a filter that the library applies to BGR images. Circlet's images are RGB. */
  expectsBgr(name: string): boolean;
}

/** Batch norms of PyTorch count the batches they have seen. */
const COUNTER = /(^|\.)num_batches_tracked$/;

/**
 * Matches the first segment of a name: a classifier (`fc_cls`), a margin head (`arcface`), a loss's parameters
 * (`proxies`), or a constant that trainers keep beside a network (`pixel_mean`).
 */
const TRAINING_ONLY =
  /^(classif\w*|cls(_\w+)?|(fc|id|aux)_?(cls|class\w*|id)|head|logits?|last_linear|(arc|cos|ada|mag|sphere)_?(face|margin)\w*|margin\w*|(metric|partial|softmax)_fc|\w*(loss|criterion)\w*|proxies|centers|n_averaged|(pixel_)?(mean|std))(\.|$)/i;

/** Whether a tensor that has no place in the network can be left out without changing the embeddings. */
export function isTrainingOnly(name: string): boolean {
  return TRAINING_ONLY.test(name);
}

const never = (): boolean => false;

/** Returns a test for the parameters that built-in backbones add to the pretrained networks of a library. */
function newLayerTest(names: WeightNames): (name: string) => boolean {
  return (name) => BUILT_IN_BACKBONES.some(({ weights }) => weights.names === names && weights.newLayers?.test(name));
}

const identity: NameMap = {
  toCirclet: (name) => (COUNTER.test(name) ? null : name),
  toLibrary: (name) => name,
  isOptional: never,
  skipsMismatch: never,
  expectsBgr: never,
};

/** The ResNets of torchvision and timm, whose `fc` is the ImageNet classifier. */
const classifierNet: NameMap = {
  ...identity,
  isOptional: newLayerTest('torchvision'),
  skipsMismatch: (name) => name.startsWith('fc.'),
};

/** The names of ResNet50's layers in transformers (models/resnet/modeling_resnet.py) and in Circlet. */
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

/** Renames the layer of a parameter, if `layers` has it. */
function renamed(name: string, layers: ReadonlyMap<string, string>): string {
  const end = name.lastIndexOf('.');
  const layer = layers.get(name.slice(0, end));
  return layer === undefined ? name : `${layer}${name.slice(end)}`;
}

const fromTransformers = new Map(TRANSFORMERS_LAYERS);
const toTransformers = new Map(TRANSFORMERS_LAYERS.map(([theirs, ours]) => [ours, theirs]));

/** The names of microsoft/resnet-50. A file without the classifier lacks the prefix `resnet.`. */
const transformers: NameMap = {
  ...classifierNet,
  toCirclet(name) {
    if (COUNTER.test(name)) return null;
    return renamed(/^(embedder|encoder)\./.test(name) ? `resnet.${name}` : name, fromTransformers);
  },
  toLibrary: (name) => renamed(name, toTransformers),
};

/** The prefix of fast-reid's BNNeck, the batch norm after the pooling. Index 0 assumes no projection before it. */
const FAST_REID_NECK = 'heads.bottleneck.0.';

/** A fast-reid model has `backbone`, `heads`, and the constants of its image normalization. */
const fastReid: NameMap = {
  ...identity,
  isOptional: (name) => name === 'pool.p',
  toCirclet(name) {
    if (COUNTER.test(name) || /^(pixel_mean|pixel_std|heads\.(weight|classifier\.|cls_layer\.))/.test(name))
      return null;
    if (name.startsWith('backbone.')) return name.slice('backbone.'.length);
    if (name.startsWith(FAST_REID_NECK)) return `bottleneck.${name.slice(FAST_REID_NECK.length)}`;
    // Earlier versions of fast-reid call the neck `bnneck`.
    if (name.startsWith('heads.bnneck.')) return name.replace('heads.bnneck.', 'bottleneck.');
    return name === 'heads.pool_layer.p' ? 'pool.p' : name;
  },
  toLibrary(name) {
    if (name.startsWith('bottleneck.')) return `${FAST_REID_NECK}${name.slice('bottleneck.'.length)}`;
    return name === 'pool.p' ? 'heads.pool_layer.p' : `backbone.${name}`;
  },
};

/** The BN-Inception of Cadene/pretrained-models.pytorch, whose `last_linear` is the ImageNet classifier. */
const pretrainedModels: NameMap = {
  ...identity,
  toCirclet: (name) => (COUNTER.test(name) || name.startsWith('last_linear.') ? null : name),
  isOptional: newLayerTest('pretrainedmodels'),
  expectsBgr: (name) => name === 'conv1_7x7_s2.weight',
};

/** A Circlet run's class weights are skipped, because they belong to that run's classes. */
const circlet: NameMap = { ...identity, toCirclet: (name) => (name === 'head.weight' ? null : name) };

const NAME_MAPS: Readonly<Record<WeightNames, NameMap>> = {
  circlet,
  // Circlet's names follow arcface_torch's backbones/iresnet.py.
  insightface: identity,
  torchvision: classifierNet,
  timm: classifierNet,
  transformers,
  'fast-reid': fastReid,
  pretrainedmodels: pretrainedModels,
  dinov2: identity, // `nameMapOf` translates the names of a ViT.
};

/** Returns how a source names the tensors of this network. */
export function nameMapOf(network: Network, names: WeightNames): NameMap {
  return names !== 'circlet' && isVit(network) ? { ...identity, ...vitNameMap(network, names) } : NAME_MAPS[names];
}

/** Returns the usual naming scheme of a network's pretrained files. The network's name begins with its backbone's. */
export function usualNames(network: string): WeightNames {
  return BUILT_IN_BACKBONES.find(({ name }) => network.startsWith(name))?.weights.names ?? 'torchvision';
}

/** Guesses the naming scheme of a file from its tensor names. */
export function guessNames(network: string, names: Iterable<string>, isCirclet: boolean): WeightNames {
  if (isCirclet) return 'circlet';
  const all = [...names];
  if (all.some((name) => name.startsWith('backbone.') || name.startsWith('heads.'))) return 'fast-reid';
  if (all.some((name) => /^(resnet\.)?embedder\./.test(name))) return 'transformers';
  return usualNames(network);
}
