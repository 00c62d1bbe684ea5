import type { OptimizerRecipe } from '@circlet/recipe';
import { vitDepth } from './choose-resolution.ts';
import type { Mode, Situation } from './situation.ts';

/** The learning rate falls by this factor from each of a ViT's 12 blocks to the one before. */
const LAYER_DECAY = 0.85;

export type Rates = Pick<OptimizerRecipe, 'learningRate' | 'rateFactors'>;

/** Chooses AdamW's rates. A quick run needs a high one, so a ViT's early layers are protected by layer-wise decay. */
export function chooseRates(mode: Mode, { backbone, vit }: Situation['pretrained']['model']): Rates {
  if (mode === 'probe') return { learningRate: 5e-4, rateFactors: [] };
  if (backbone !== 'vit') return { learningRate: 1e-4, rateFactors: [] };
  if (mode === 'fine-tune') return { learningRate: 1e-5, rateFactors: [] };
  const depth = vitDepth(vit);
  const factorOf = (block: number): number => Number((LAYER_DECAY ** ((12 * (depth - 1 - block)) / depth)).toFixed(2));
  const embeddings = [
    'patch_embed',
    'cls_token',
    'pos_embed',
    ...((vit?.registers ?? 0) > 0 ? ['register_tokens'] : []),
  ];
  return {
    learningRate: 5e-5,
    rateFactors: [
      ...embeddings.map((layer) => ({ layer, factor: factorOf(-1) })),
      ...Array.from({ length: depth }, (_, block) => ({ layer: `blocks.${block}`, factor: factorOf(block) })),
    ],
  };
}
