import type { OptionValues } from '@circlet/plugins';
import * as z from 'zod';
import './losses/list.ts'; // This import registers the built-in losses. The next one takes only their types.
import type * as lossFiles from './losses/list.ts';
import { type BuiltInLoss, registeredLosses } from './losses/register.ts';

/** The keys that every entry of a recipe's `losses` has. */
interface CommonLossKeys {
  readonly weight: number;
  /** `features` is the backbone's output before its final batch norm (BNNeck), and `embeddings` the one after it. */
  readonly input: 'embeddings' | 'features';
  /** Cuts the embedding into `of` equal parts, and applies the loss to each of the leading `first` (null: to all). */
  readonly parts: { readonly of: number; readonly first: number | null } | null;
}

type KindAndOptionsOf<Loss> =
  Loss extends BuiltInLoss<infer Name, infer Options> ? { readonly kind: Name } & Readonly<Options> : never;

export type BuiltInLossRecipe = CommonLossKeys & KindAndOptionsOf<(typeof lossFiles)[keyof typeof lossFiles]>;

/** The loss of a plugin. `isPluginLoss` tells it from the others. */
export interface PluginLossRecipe extends CommonLossKeys {
  /** The plugin's name for it. Only the type has `<…>`, so that TypeScript can tell it from the built-in kinds. */
  readonly kind: `<${string}>`;
  /** Whether it compares samples with each other or with class weights. A stored recipe needs no plugin to tell. */
  readonly level?: 'pair' | 'class' | undefined;
  readonly options: OptionValues;
}

export type LossRecipe = BuiltInLossRecipe | PluginLossRecipe;

/** The losses that a recipe can name without a plugin. */
export const BUILT_IN_LOSSES: readonly BuiltInLoss[] = registeredLosses;

export function builtInLoss(kind: unknown): BuiltInLoss | undefined {
  return BUILT_IN_LOSSES.find(({ name }) => name === kind);
}

export function isPluginLoss(loss: LossRecipe): loss is PluginLossRecipe {
  return 'options' in loss;
}

/** Tells whether a loss compares samples with each other instead of with class weights. */
export function isPairLevel(loss: LossRecipe): boolean {
  return isPluginLoss(loss) ? loss.level !== 'class' : builtInLoss(loss.kind)?.level === 'pair';
}

const common = {
  weight: z.number().positive().default(1).describe('Weight of this loss in the total loss.'),
  input: z
    .enum(['embeddings', 'features'])
    .default('embeddings')
    .describe(
      'The tensor that the loss is computed on. features is the output before the neck, in backbones that have one (the ResNets and mgn).',
    ),
  parts: z
    .strictObject({
      of: z.int().min(2).describe('Number of equal parts of the embedding: 8 for mgn, and 6 for pcb.'),
      first: z
        .int()
        .positive()
        .nullable()
        .default(null)
        .describe(
          'Uses only this many leading parts. The first 3 of mgn are its global features. null uses all parts.',
        ),
    })
    .nullable()
    .default(null)
    .describe(
      'Applies the loss to each part of the embedding separately, with separate class weights. null uses the whole embedding.',
    ),
};

// Losses that share one `options` object share a branch of the union, and so a section of the generated docs.
const branches = [...new Set(BUILT_IN_LOSSES.map(({ options }) => options))].map((options) => {
  const sharing = BUILT_IN_LOSSES.filter((loss) => loss.options === options);
  const first = sharing[0] as BuiltInLoss;
  const kind = sharing.length === 1 ? z.literal(first.name) : z.enum(sharing.map(({ name }) => name));
  return z.strictObject({ kind: kind.describe(first.description), ...options, ...common });
});

/** Validates an entry of `losses` that names a built-in loss. */
export const lossSchema = z.discriminatedUnion(
  'kind',
  branches as [(typeof branches)[number]],
) as unknown as z.ZodType<BuiltInLossRecipe>;

/** Validates the keys that every loss has, and keeps all others. */
export const commonLossSchema: z.ZodType<CommonLossKeys> = z.looseObject(common);
