import type { OptimizerRecipe } from '@circlet/recipe';
import { type GraphTraits, lowerLayers } from './graph-traits.ts';
import type { Mode, Situation } from './situation.ts';

/** The learning rate falls by this factor from each of a ViT's 12 blocks to the one before. */
const LAYER_DECAY = 0.85;
/** To save time, this fraction of a ViT's blocks is frozen, or these layers of a ResNet. */
const FROZEN_BLOCKS = 2 / 3;
const FROZEN_RESNET_LAYERS = ['conv1', 'bn1', 'layer1', 'layer2'];

/** A ViT's upper blocks get twice the usual rate in a run that trains this many images, and the usual one from four times as many. */
const FEW_IMAGES = 640;

/**
 * Chooses AdamW's rates. A quick run needs a high one, so a ViT's early layers are protected by layer-wise decay.
 *
 * @param freezes - Whether the lower layers get the factor 0, which spares them the backward pass.
 */
export function chooseRates(
  mode: Mode,
  { backbone, vit }: Situation['pretrained']['model'],
  freezes: boolean,
  numTrained: number,
  graph?: GraphTraits,
): Pick<OptimizerRecipe, 'learningRate' | 'rateFactors'> {
  if (mode === 'probe') return { learningRate: 5e-4, rateFactors: [] };
  if (graph !== undefined) {
    // A graph with attention is treated like a ViT, and any other like a ResNet.
    const frozen = freezes ? lowerLayers(graph, graph.hasAttention ? FROZEN_BLOCKS : 1 / 2) : [];
    const attentionRate = freezes ? 5e-5 : 1e-5;
    const learningRate = graph.hasAttention ? attentionRate : 1e-4;
    return { learningRate, rateFactors: frozen.map((layer) => ({ layer, factor: 0 })) };
  }
  if (backbone !== 'vit') {
    const frozen = freezes && backbone.startsWith('resnet') ? FROZEN_RESNET_LAYERS : [];
    return { learningRate: 1e-4, rateFactors: frozen.map((layer) => ({ layer, factor: 0 })) };
  }
  if (mode === 'fine-tune') return { learningRate: 1e-5, rateFactors: [] };
  const depth = vit?.size === 'large' ? 24 : 12;
  const factorOf = (block: number): number => {
    if (freezes) return block >= FROZEN_BLOCKS * depth ? 1 : 0;
    const numBlocksAbove = depth - 1 - block;
    return Number((LAYER_DECAY ** ((12 * numBlocksAbove) / depth)).toFixed(2));
  };
  const shortRunBoost = Math.max(1, 2 * Math.sqrt(FEW_IMAGES / Math.max(FEW_IMAGES, numTrained)));
  const registers = (vit?.registers ?? 0) > 0 ? ['register_tokens'] : [];
  const embeddings = ['patch_embed', 'cls_token', 'pos_embed', ...registers];
  return {
    learningRate: 5e-5 * (freezes ? shortRunBoost : 1),
    rateFactors: [
      // The input embeddings count as a block below the first one.
      ...embeddings.map((layer) => ({ layer, factor: factorOf(-1) })),
      ...Array.from({ length: depth }, (_, block) => ({ layer: `blocks.${block}`, factor: factorOf(block) })),
      // The last LayerNorm also normalizes the middle block's output, so caching that output needs it frozen.
      ...(freezes ? [{ layer: 'norm', factor: 0 }] : []),
    ],
  };
}
