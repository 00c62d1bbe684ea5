import {
  abeLoss,
  amSoftmaxLoss,
  arcFaceLoss,
  bierLoss,
  circleLoss,
  classCircleLoss,
  contrastiveLoss,
  type EmbeddingParts,
  hdcLoss,
  liftedStructureLoss,
  multiSimilarityLoss,
  normFaceLoss,
  nPairLoss,
  type PairLevelLoss,
  proxyAnchorLoss,
  proxyNcaLoss,
  type ShardableLoss,
  softmaxLoss,
  subCenterArcFaceLoss,
  tripletLoss,
  unifiedLoss,
} from '@circlet/loss';
import { findDefinition } from '@circlet/plugins';
import { type BuiltInLossRecipe, isPluginLoss, type LossRecipe, type MiningRecipe } from '@circlet/recipe';
import { defineLoss, type LossDefinition } from './define-loss.ts';
import { pluginLoss } from './plugin-loss.ts';

/** Which output of the network a loss takes. */
export type LossInput = 'embeddings' | 'features';

export interface WeightedLoss<L> {
  readonly loss: L;
  readonly weight: number;
  readonly input: LossInput;
  /** Whether it compares with the memory too. */
  readonly remembers: boolean;
  /** Whether it is a mean of what each anchor loses to its own partners, whatever other anchors do. */
  readonly isPerAnchor: boolean;
  /** The parts of the embedding, each of which gets its own loss. Null means that the embedding is not split. */
  readonly parts: EmbeddingParts | null;
}

/** The losses of a recipe by level. */
export interface Losses {
  readonly pairLevel: readonly WeightedLoss<PairLevelLoss>[];
  readonly classLevel: readonly WeightedLoss<ShardableLoss>[];
}

export function buildLosses(recipes: readonly LossRecipe[]): Losses {
  const built = recipes.map((recipe) => ({
    loss: buildLoss(recipe),
    weight: recipe.weight,
    input: recipe.input,
    remembers: 'memory' in recipe && recipe.memory !== null,
    isPerAnchor: 'reduction' in recipe ? recipe.reduction === 'anchor-mean' : 'memory' in recipe,
    parts: partsOf(recipe),
  }));
  return {
    pairLevel: built.filter((l): l is WeightedLoss<PairLevelLoss> => l.loss.kind === 'pair'),
    classLevel: built.filter((l): l is WeightedLoss<ShardableLoss> => l.loss.kind === 'class'),
  };
}

function partsOf({ parts }: LossRecipe): EmbeddingParts | null {
  return parts === null ? null : { of: parts.of, first: parts.first ?? parts.of };
}

function buildLoss(recipe: LossRecipe): PairLevelLoss | ShardableLoss {
  const find = (): LossDefinition => findDefinition('loss', recipe.kind, BUILT_IN);
  return isPluginLoss(recipe)
    ? pluginLoss(recipe, find)
    : (find().build({ options: recipe }) as PairLevelLoss | ShardableLoss);
}

/** The options of a built-in loss are its entry in the recipe, which the recipe's own schema has checked. */
type Entry<Kind> = BuiltInLossRecipe & { readonly kind: Kind };

function pairLevel<Kind extends BuiltInLossRecipe['kind']>(
  name: Kind,
  build: (entry: Entry<Kind>) => PairLevelLoss,
): LossDefinition {
  return defineLoss<Entry<Kind>>({ name, build: ({ options }) => build(options) });
}

function classLevel<Kind extends BuiltInLossRecipe['kind']>(
  name: Kind,
  build: (entry: Entry<Kind>) => ShardableLoss,
): LossDefinition {
  return defineLoss<Entry<Kind>>({ name, level: 'class', build: ({ options }) => build(options) });
}

const BUILT_IN: readonly LossDefinition[] = [
  pairLevel('pair-circle', (entry) =>
    circleLoss({
      ...circleParameters(entry),
      reduction: entry.reduction,
      detach: entry.detachWeights,
      ...mining(entry),
    }),
  ),
  pairLevel('triplet', ({ margin, normalize, mining }) =>
    tripletLoss({ margin, normalize, mining: mining === 'batch-hard' ? 'hard' : 'semi-hard' }),
  ),
  pairLevel('contrastive', ({ margin }) => contrastiveLoss({ margin })),
  pairLevel('unified', (entry) => unifiedLoss({ gamma: entry.gamma, margin: entry.margin, ...mining(entry) })),
  pairLevel('n-pair', ({ normWeight }) => nPairLoss({ normWeight })),
  pairLevel('lifted-structure', ({ margin, normalize }) => liftedStructureLoss({ margin, normalize })),
  pairLevel('multi-similarity', multiSimilarityLoss),
  pairLevel('abe', abeLoss),
  pairLevel('hdc', hdcLoss),
  pairLevel('bier', bierLoss),
  classLevel('class-circle', (entry) => classCircleLoss({ ...circleParameters(entry), detach: entry.detachWeights })),
  classLevel('softmax', ({ labelSmoothing }) => softmaxLoss({ labelSmoothing })),
  classLevel('normface', ({ scale }) => normFaceLoss({ gamma: scale })),
  classLevel('am-softmax', ({ scale, margin }) => amSoftmaxLoss({ gamma: scale, margin })),
  classLevel('arcface', ({ scale, margin }) => arcFaceLoss({ gamma: scale, margin })),
  classLevel('proxy-nca', ({ scale }) => proxyNcaLoss({ scale })),
  classLevel('proxy-anchor', ({ alpha, margin }) => proxyAnchorLoss({ alpha, margin })),
  classLevel('subcenter-arcface', ({ scale, margin, centers }) =>
    subCenterArcFaceLoss({ gamma: scale, margin, centers }),
  ),
];

function mining({ mining: pairs }: Extract<LossRecipe, { readonly mining: MiningRecipe | null }>) {
  return pairs === null ? {} : { mining: pairs };
}

/** Eq. 8's optima and margins where the recipe leaves them to m. */
function circleParameters(recipe: Extract<LossRecipe, { readonly optimumPositive: number | null }>) {
  const { gamma, margin } = recipe;
  return {
    gamma,
    optimumPositive: recipe.optimumPositive ?? 1 + margin,
    optimumNegative: recipe.optimumNegative ?? -margin,
    deltaPositive: recipe.deltaPositive ?? 1 - margin,
    deltaNegative: recipe.deltaNegative ?? margin,
  };
}
