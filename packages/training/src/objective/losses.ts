import type { ParameterSpec } from '@circlet/backbone';
import type { ClassHead, EmbeddingParts, PairLevelLoss, ShardableLoss } from '@circlet/loss';
import * as library from '@circlet/loss';
import { findDefinition } from '@circlet/plugins';
import { BUILT_IN_LOSSES, isPluginLoss, type LossRecipe } from '@circlet/recipe';
import * as tf from '@tensorflow/tfjs-core';
import type { LossDefinition } from './define-loss.ts';
import { LOSS_PREFIX } from './loss-state.ts';
import { type LossSetting, type PluginLoss, pluginLoss } from './plugin-loss.ts';

/** The network output that a loss takes: the final embeddings, or the features before the neck (as in BNNeck). */
export type LossInput = 'embeddings' | 'features';

export interface WeightedLoss<L> {
  readonly loss: L;
  /** If set, this computes a class-level loss in place of `classHead(loss)`. */
  readonly head?: ClassHead;
  /** The loss's own parameters, and its buffers, which are not trainable. Only a plugin's loss has any. */
  readonly specs: readonly ParameterSpec[];
  readonly weight: number;
  readonly input: LossInput;
  /** Whether the loss also compares anchors with the cross-batch memory. */
  readonly remembers: boolean;
  /** Whether the loss is a mean of independent per-anchor losses, so that ranks can divide the anchors among them. */
  readonly isPerAnchor: boolean;
  /** If set, the embedding is cut into `parts.of` equal pieces, and the loss takes the first `parts.first`. */
  readonly parts: EmbeddingParts | null;
}

/** A recipe's losses. Pair-level ones compare samples with each other, and class-level ones with class weights. */
export interface Losses {
  readonly pairLevel: readonly WeightedLoss<PairLevelLoss>[];
  readonly classLevel: readonly WeightedLoss<ShardableLoss>[];
}

export function buildLosses(
  recipes: readonly LossRecipe[],
  { embeddingDimension, ...setting }: Omit<LossSetting, 'path'> = { numClasses: 1, embeddingDimension: 1, seed: 1 },
): Losses {
  const built = recipes.map((recipe, index) => ({
    ...buildLoss(recipe, {
      ...setting,
      path: `${LOSS_PREFIX}${index}`,
      embeddingDimension: embeddingDimension / (recipe.parts?.of ?? 1),
    }),
    weight: recipe.weight,
    input: recipe.input,
    remembers: 'memory' in recipe && recipe.memory !== null,
    // Losses with a `memory` key, even a null one, are means over anchors, unless `reduction` says otherwise.
    isPerAnchor: 'reduction' in recipe ? recipe.reduction === 'anchor-mean' : 'memory' in recipe,
    parts: partsOf(recipe),
  }));
  return {
    pairLevel: built.filter((l): l is WeightedLoss<PairLevelLoss> => l.loss.kind === 'pair'),
    classLevel: built.filter((l): l is WeightedLoss<ShardableLoss> => l.loss.kind === 'class'),
  };
}

/** Lists the parameters and buffers of some losses. */
export function specsOf(losses: readonly WeightedLoss<unknown>[]): ParameterSpec[] {
  return losses.flatMap(({ specs }) => specs);
}

function partsOf({ parts }: LossRecipe): EmbeddingParts | null {
  return parts === null ? null : { of: parts.of, first: parts.first ?? parts.of };
}

const BUILT_IN: readonly LossDefinition[] = BUILT_IN_LOSSES.map((loss) => ({
  ...loss,
  build: ({ options }) => loss.build({ options: options as object, library, tf }),
}));

function buildLoss(recipe: LossRecipe, setting: LossSetting): PluginLoss {
  const find = (): LossDefinition => findDefinition('loss', recipe.kind, BUILT_IN);
  if (isPluginLoss(recipe)) return pluginLoss(recipe, find, setting);
  const definition = find();
  const options = Object.fromEntries(Object.entries(recipe).filter(([key]) => key in (definition.options ?? {})));
  const built = definition.build({ ...setting, options }) as PairLevelLoss | ShardableLoss | (() => unknown);
  // A definition may return a bare loss function, which has no `kind`. It is wrapped like a plugin's loss.
  return 'kind' in built ? { loss: built, specs: [] } : pluginLoss({ kind: recipe.kind, options }, find, setting);
}
