import type { Network } from '@circlet/backbone';
import type { NamedTensor, TensorMap } from '@circlet/checkpoint';

// Translates the parameter names of a Vision Transformer (ViT) between Circlet ("ours") and other libraries ("theirs").
// Circlet uses the names of timm and of the DINOv2 repository, except that these two fuse q, k and v into one layer.

type Renames = readonly (readonly [ours: string, theirs: string])[];

/** The names of Hugging Face's `transformers` library, without the index of the block. */
const TRANSFORMERS: Renames = [
  ['patch_embed.proj', 'embeddings.patch_embeddings.projection'],
  ['cls_token', 'embeddings.cls_token'],
  ['pos_embed', 'embeddings.position_embeddings'],
  ['register_tokens', 'embeddings.register_tokens'],
  ['mask_token', 'embeddings.mask_token'],
  ['norm', 'layernorm'],
  ['attn.q', 'attention.attention.query'],
  ['attn.k', 'attention.attention.key'],
  ['attn.v', 'attention.attention.value'],
  ['attn.proj', 'attention.output.dense'],
  ['ls1.gamma', 'layer_scale1.lambda1'],
  ['ls2.gamma', 'layer_scale2.lambda1'],
];

/** `ViTModel` has these names where `Dinov2Model` has ours. */
const TRANSFORMERS_VIT: Renames = [
  ...TRANSFORMERS,
  ['norm1', 'layernorm_before'],
  ['norm2', 'layernorm_after'],
  ['mlp.fc1', 'intermediate.dense'],
  ['mlp.fc2', 'output.dense'],
];

/** A model of transformers 5 has these names in its `state_dict()`, although it reads and writes files with the ones above. */
const TRANSFORMERS_IN_MEMORY: Renames = [
  ['attn.q', 'attention.q_proj'],
  ['attn.k', 'attention.k_proj'],
  ['attn.v', 'attention.v_proj'],
  ['attn.proj', 'attention.o_proj'],
];

/** Neither is loaded: the mask token serves only pretraining, and the embedding is taken before the pooler. */
const UNUSED = /^(mask_token$|pooler\.)/;

export function isVit(network: Network): boolean {
  return network.name.startsWith('vit-') && hasParameter(network, 'blocks.0.attn.q.weight');
}

export function guessVitNames(names: readonly string[]): 'transformers' | 'dinov2' | 'timm' {
  if (names.some((name) => name.includes('embeddings.cls_token'))) return 'transformers';
  return names.includes('mask_token') || names.includes('register_tokens') ? 'dinov2' : 'timm';
}

/** Returns the name translation for a library. It expects `qkv` layers to be split already. */
export function vitNameMap(
  network: Network,
  library: string,
): { readonly toCirclet: (name: string) => string | null; readonly toLibrary: (name: string) => string } {
  const unlessUnused = (name: string): string | null => (UNUSED.test(name) ? null : name);
  if (library !== 'transformers') {
    return {
      toCirclet: (name) => unlessUnused(name === 'reg_token' ? 'register_tokens' : name),
      toLibrary: (name) => (name === 'register_tokens' && library === 'timm' ? 'reg_token' : name),
    };
  }
  const theirsToOurs: Renames = [...TRANSFORMERS_VIT, ...TRANSFORMERS_IN_MEMORY].map(([ours, theirs]) => [
    theirs,
    ours,
  ]);
  const oursToTheirs = isDinov2(network) ? TRANSFORMERS : TRANSFORMERS_VIT;
  return {
    toCirclet: (name) => unlessUnused(rename(name.replace(/^(encoder\.layer|layers)\./, 'blocks.'), theirsToOurs)),
    toLibrary: (name) => rename(name, oursToTheirs).replace(/^blocks\./, 'encoder.layer.'),
  };
}

/** Splits each fused `qkv` layer of a file in three, and gives the class token a position embedding where timm has none. */
export function splitVitTensors(tensors: TensorMap): TensorMap {
  const split = new Map<string, NamedTensor>();
  for (const [name, tensor] of tensors) {
    const { shape, values } = tensor;
    // `qkv` has 3 · D rows. `pos_embed` is [1, positions, D], and a square number of positions lacks the class token.
    const [rows = 0, numPositions = 0, dimension = 0] = shape;
    const isSquareGrid = shape.length === 3 && rows === 1 && Number.isInteger(Math.sqrt(numPositions));
    if (/\battn\.qkv\.(weight|bias)$/.test(name) && rows % 3 === 0) {
      const length = values.length / 3;
      ['q', 'k', 'v'].forEach((part, index) => {
        const third = { shape: shape.with(0, rows / 3), values: values.subarray(index * length, (index + 1) * length) };
        split.set(name.replace(/qkv(?=\.\w+$)/, part), third);
      });
    } else if (/\bpos_embed$/.test(name) && isSquareGrid) {
      const longer = new Float32Array(dimension + values.length);
      longer.set(values, dimension);
      split.set(name, { shape: [1, 1 + numPositions, dimension], values: longer });
    } else split.set(name, tensor);
  }
  return split;
}

/** The reverse of {@link splitVitTensors}, for tensors in PyTorch's layout. The result loads strictly into the model of that library. */
export function joinVitTensors(network: Network, tensors: TensorMap, library: string): TensorMap {
  const joined = new Map(tensors);
  const take = (name: string): NamedTensor => {
    joined.delete(name);
    return tensors.get(name) as NamedTensor;
  };
  for (const [name, { shape, values }] of tensors) {
    if (!/^blocks\.\d+\.attn\.q\./.test(name)) continue;
    const fused = new Float32Array(3 * values.length);
    ['q', 'k', 'v'].forEach((part, index) =>
      fused.set(take(name.replace('.q.', `.${part}.`)).values, index * values.length),
    );
    joined.set(name.replace('.q.', '.qkv.'), { shape: shape.with(0, 3 * (shape[0] ?? 0)), values: fused });
  }
  const dimension = network.parameters.find(({ name }) => name === 'cls_token')?.shape[2] ?? 0;
  // A strict load into DINOv2 needs the mask token, which Circlet does not keep.
  if (library === 'dinov2' || (library === 'transformers' && isDinov2(network))) {
    joined.set(vitNameMap(network, library).toLibrary('mask_token'), {
      shape: [1, dimension],
      values: new Float32Array(dimension),
    });
  }
  if (tensors.has('reg_token')) {
    // timm's models with registers keep the class token's position embedding in the class token.
    const [token, { shape, values }] = [take('cls_token'), take('pos_embed')];
    joined.set('cls_token', { ...token, values: token.values.map((value, at) => value + (values[at] as number)) });
    joined.set('pos_embed', { shape: shape.with(1, (shape[1] ?? 0) - 1), values: values.slice(dimension) });
  }
  return joined;
}

function isDinov2(network: Network): boolean {
  return hasParameter(network, 'blocks.0.ls1.gamma');
}

function hasParameter({ parameters }: Network, wanted: string): boolean {
  return parameters.some(({ name }) => name === wanted);
}

/** Replaces the part of a name between the block and a final `.weight` or `.bias`. */
function rename(name: string, renames: Renames): string {
  const [, block = '', layer = '', suffix = ''] = /^(blocks\.\d+\.)?(.*?)(\.weight|\.bias)?$/s.exec(name) ?? [];
  return block + (renames.find(([from]) => from === layer)?.[1] ?? layer) + suffix;
}
