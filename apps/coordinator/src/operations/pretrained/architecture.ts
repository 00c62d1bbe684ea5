import { isRecord } from '@circlet/common';
import type { ModelRecipe } from '@circlet/recipe';

/** The keys of a recipe's `model` that describe a pretrained network. */
export type Architecture = Pick<ModelRecipe, 'backbone' | 'embeddingDimension'> & Partial<ModelRecipe>;

type Config = Readonly<Record<string, unknown>>;

const RESNETS = [
  { backbone: 'resnet18', block: 'basic', depths: [2, 2, 2, 2], features: 512 },
  { backbone: 'resnet34', block: 'basic', depths: [3, 4, 6, 3], features: 512 },
  { backbone: 'resnet50', block: 'bottleneck', depths: [3, 4, 6, 3], features: 2048 },
] as const;

const VITS = [
  { size: 'tiny', features: 192, layers: 12, heads: 3 },
  { size: 'small', features: 384, layers: 12, heads: 6 },
  { size: 'base', features: 768, layers: 12, heads: 12 },
  { size: 'large', features: 1024, layers: 24, heads: 16 },
] as const;

/** Returns the network that a config.json of timm or transformers describes, or null when Circlet has no such backbone. */
export function architectureOf(config: Config): Architecture | null {
  if (typeof config['architecture'] === 'string') return timmArchitecture(config['architecture'], config);
  if (config['model_type'] === 'resnet') return transformersResNet(config);
  return ['vit', 'dinov2', 'dinov2_with_registers'].includes(String(config['model_type']))
    ? transformersVit(config)
    : null;
}

function resnet(found: (typeof RESNETS)[number] | undefined): Architecture | null {
  return found === undefined ? null : { backbone: found.backbone, embeddingDimension: found.features, lastStride: 2 };
}

function timmArchitecture(name: string, config: Config): Architecture | null {
  // These arguments change the network behind its name.
  if (isRecord(config['model_args']) && Object.keys(config['model_args']).length > 0) return null;
  const [, size, patch, variant = ''] = /^vit_([a-z]+)_patch(\d+)_(\d+|(?:reg4_)?dinov2)$/.exec(name) ?? [];
  const found = VITS.find((vit) => vit.size === size);
  if (found === undefined) return resnet(RESNETS.find(({ backbone }) => backbone === name));
  if ((config['global_pool'] ?? 'token') !== 'token') return null;
  const isDinov2 = variant.endsWith('dinov2');
  return {
    backbone: 'vit',
    embeddingDimension: found.features,
    vit: {
      size: found.size,
      patchSize: Number(patch),
      pretrainedImageSize: isDinov2 ? 518 : Number(variant),
      layerScale: isDinov2,
      registers: variant.startsWith('reg4') ? 4 : 0,
      layerNormEpsilon: 1e-6,
      pooling: 'class',
    },
  };
}

// A key that a config.json of transformers leaves out has the default of its configuration class.

function transformersResNet(config: Config): Architecture | null {
  const { layer_type: block = 'bottleneck', depths = [3, 4, 6, 3], hidden_sizes: sizes = [2048] } = config;
  const { hidden_act: activation = 'relu', downsample_in_first_stage: first, downsample_in_bottleneck: in1x1 } = config;
  // Circlet's ResNets have no stride in the first stage, nor in a bottleneck's 1×1 convolution.
  if (activation !== 'relu' || first === true || in1x1 === true || !Array.isArray(sizes)) return null;
  return resnet(
    RESNETS.find((one) => one.block === block && one.depths.join() === String(depths) && one.features === sizes.at(-1)),
  );
}

function transformersVit(config: Config): Architecture | null {
  const { model_type: type, hidden_size: features = 768, num_hidden_layers: layers = 12 } = config;
  const { num_attention_heads: heads = 12, hidden_act: activation = 'gelu', use_swiglu_ffn: hasSwiGlu } = config;
  const found = VITS.find((vit) => vit.features === features && vit.layers === layers && vit.heads === heads);
  if (found === undefined || activation !== 'gelu' || hasSwiGlu === true) return null;
  return {
    backbone: 'vit',
    embeddingDimension: found.features,
    vit: {
      size: found.size,
      patchSize: Number(config['patch_size'] ?? (type === 'dinov2' ? 14 : 16)),
      pretrainedImageSize: Number(config['image_size'] ?? 224),
      layerScale: type !== 'vit',
      registers: type === 'dinov2_with_registers' ? Number(config['num_register_tokens'] ?? 4) : 0,
      layerNormEpsilon: Number(config['layer_norm_eps'] ?? (type === 'vit' ? 1e-12 : 1e-6)),
      pooling: 'class',
    },
  };
}
