import { BUILT_IN_BACKBONES } from '@circlet/backbone/built-ins';
import * as z from 'zod';
import { optionsSchema } from './plugin-schema.ts';
import type { ModelRecipe } from './recipe.ts';
import { count, inputShape, optionalText, positive } from './value-schemas.ts';

type BackboneKey =
  | 'vit'
  | 'depth'
  | 'dropout'
  | 'firstStageStride'
  | 'lastStride'
  | 'stemPool'
  | 'pooling'
  | 'diversityWeight'
  | 'zeroInitResidual'
  | 'embeddingBias';

/** The keys of `model` that the built-in backbones declare in their own files. */
export const backboneKeys = Object.fromEntries(
  BUILT_IN_BACKBONES.flatMap(({ options }) => Object.entries(options)),
) as { readonly [Key in BackboneKey]: z.ZodType<ModelRecipe[Key]> };

/** Built-in recipes set these keys of an IResNet. Another backbone ignores them, so that a flag can still choose it. */
export const INITIAL_VALUE_KEYS: readonly ('zeroInitResidual' | 'embeddingBias')[] = [
  'zeroInitResidual',
  'embeddingBias',
];

// `vit` and `depth` are taken out to keep their place in `model`: key order is part of a saved recipe and its hash.
const { vit, depth, ...otherBackboneKeys } = backboneKeys;

const model = z.strictObject({
  backbone: z
    .enum([...BUILT_IN_BACKBONES.map(({ name }) => name), 'onnx'])
    .describe(
      'Network architecture. iresnet suits faces and small images, mobilefacenet faces on small devices, and the ResNets suit re-ID and retrieval. bn-inception, abe, hdc and bier are for retrieval, and mgn and pcb for re-ID. vit is a Vision Transformer such as DINOv2. onnx is the network in the ONNX file of initialWeights.',
    ),
  options: optionsSchema.optional().describe('The options of a backbone that a plugin defines.'),
  vit,
  depth,
  width: positive.default(1).describe('Width multiplier: it scales the number of channels.'),
  inputShape: inputShape.describe('Input size as [height, width, channels].'),
  embeddingDimension: count.default(512).describe('Number of dimensions of the embedding.'),
  ...otherBackboneKeys,
  batchNorm: z
    .enum(['per-shard', 'synchronised', 'frozen'])
    .default('per-shard')
    .describe(
      'Source of the batch norm statistics. per-shard uses each micro-batch, and synchronised the global batch (SyncBatchNorm). frozen keeps the pretrained statistics, or mean 0 and variance 1 without pretrained weights.',
    ),
  linearProbe: z
    .boolean()
    .optional()
    .describe(
      'Freezes the backbone and trains only a linear layer on its embeddings, which starts as the identity. Each image passes the backbone once, so there is no augmentation. Default: false.',
    ),
  whitening: z
    .boolean()
    .optional()
    .describe(
      'Adds a linear layer that whitens the variation within classes. It is computed from the training images in closed form, and used if it validates better. With validation.keepPretrained, a first model is saved before training. Default: false.',
    ),
  recompute: z
    .array(z.int().min(1).max(4))
    .default([])
    .describe(
      'Stages that use activation checkpointing, which saves memory and costs time. If it is empty, a run that does not fit into its GPUs uses all stages.',
    ),
  initialWeights: optionalText.describe(
    'Pretrained weights: a safetensors, PyTorch or ONNX file, the folder of a run or of a Hugging Face model, or hf://OWNER/NAME[@REVISION]. A Hugging Face model fills the preprocessing keys that the recipe leaves out. null starts from random weights.',
  ),
  pretrainedOn: optionalText.describe(
    'Dataset that the recipe expects initialWeights to be pretrained on. If it is set, a new run needs initialWeights, unless --set=model.initialWeights=null asks for random ones.',
  ),
  onnx: z
    .strictObject({
      output: z
        .string()
        .min(1)
        .optional()
        .describe(
          "The output or inner tensor that is the embedding. Default: the file's output, before its classifier.",
        ),
      graph: z
        .string()
        .optional()
        .describe('The graph without its weights, compressed, so that the model needs no ONNX file. Circlet sets it.'),
    })
    .optional()
    .describe('The options of the backbone onnx.'),
});

/** The keys of a recipe's `model`. */
export const modelSchema: z.ZodType<ModelRecipe> = model;

/** Returns the keys of `model` for a recipe with plugins, whose `backbone` may be any name. */
export function modelSchemaWithPlugins(): z.ZodType<ModelRecipe> {
  return model.extend({ backbone: z.string().min(1), options: optionsSchema.default({}) });
}
