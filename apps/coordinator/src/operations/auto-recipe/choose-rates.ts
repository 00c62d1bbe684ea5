import type { OptimizerRecipe } from '@circlet/recipe';
import { type GraphTraits, lowerLayers } from './graph-traits.ts';
import type { Mode, Situation } from './situation.ts';

/** The learning rate falls by this factor from each of a ViT's 12 blocks to the one before. */
const LAYER_DECAY = 0.85;
/** To save time, this fraction of a ViT's blocks is frozen, or these layers of a ResNet. */
const FROZEN_BLOCKS = 2 / 3;
const FROZEN_RESNET_LAYERS = ['conv1', 'bn1', 'layer1', 'layer2'];

/** A run that trains at most this many images doubles the rate of a partly frozen ViT. */
const FEW_IMAGES = 640;

type Model = Situation['pretrained']['model'];
type Rates = Pick<OptimizerRecipe, 'learningRate' | 'rateFactors'>;

/**
 * Chooses AdamW's learning rate, and the factors that multiply it for single layers. The factor 0 freezes a layer.
 *
 * @param mode - `probe` trains a linear layer, `fine-tune` the whole network, and `quick` fine-tunes in few steps.
 * @param freezes - Whether the lower layers are frozen, which spares them the backward pass.
 * @param numTrainedImages - The run's steps times its batch size.
 * @param graph - The network's traits, if it comes from an ONNX file.
 */
export function chooseRates(
  mode: Mode,
  { backbone, vit }: Model,
  freezes: boolean,
  numTrainedImages: number,
  graph?: GraphTraits,
): Rates {
  if (mode === 'probe') return { learningRate: 5e-4, rateFactors: [] };
  if (graph !== undefined) return onnxRates(graph, freezes);
  if (backbone !== 'vit') {
    const frozen = freezes && backbone.startsWith('resnet') ? FROZEN_RESNET_LAYERS : [];
    return ratesWithFrozen(1e-4, frozen);
  }
  if (mode === 'fine-tune') return { learningRate: 1e-5, rateFactors: [] };
  return quickVitRates(vit, freezes, numTrainedImages);
}

/** Treats a graph with attention like a ViT, and any other like a ResNet, whose lower half may be frozen. */
function onnxRates(graph: GraphTraits, freezes: boolean): Rates {
  if (!graph.hasAttention) return ratesWithFrozen(1e-4, freezes ? lowerLayers(graph, 1 / 2) : []);
  return freezes ? ratesWithFrozen(5e-5, lowerLayers(graph, FROZEN_BLOCKS)) : { learningRate: 1e-5, rateFactors: [] };
}

function ratesWithFrozen(learningRate: number, frozenLayers: readonly string[]): Rates {
  return { learningRate, rateFactors: frozenLayers.map((layer) => ({ layer, factor: 0 })) };
}

/** A quick run needs a high rate, so a ViT's lower blocks are protected by freezing or by layer-wise decay. */
function quickVitRates(vit: Model['vit'], freezes: boolean, numTrainedImages: number): Rates {
  const depth = vit?.size === 'large' ? 24 : 12;
  const factorOf = (block: number): number => {
    if (freezes) return block >= FROZEN_BLOCKS * depth ? 1 : 0;
    const numBlocksAbove = depth - 1 - block;
    return Number((LAYER_DECAY ** ((12 * numBlocksAbove) / depth)).toFixed(2));
  };
  // The boost is 2 up to 640 images, 1.41 at 1,280, and 1 from 2,560 on.
  const shortRunBoost = Math.max(1, 2 * Math.sqrt(FEW_IMAGES / Math.max(FEW_IMAGES, numTrainedImages)));
  const registers = (vit?.registers ?? 0) > 0 ? ['register_tokens'] : [];
  const embeddings = ['patch_embed', 'cls_token', 'pos_embed', ...registers];
  return {
    learningRate: 5e-5 * (freezes ? shortRunBoost : 1),
    rateFactors: [
      // The input embeddings count as a block below the first one.
      ...embeddings.map((layer) => ({ layer, factor: factorOf(-1) })),
      ...Array.from({ length: depth }, (_, block) => ({ layer: `blocks.${block}`, factor: factorOf(block) })),
      // The frozen blocks' features are cached. The pooling `class-and-middle` passes some of them through the final
      // LayerNorm first, so that must be frozen too.
      ...(freezes ? [{ layer: 'norm', factor: 0 }] : []),
    ],
  };
}
