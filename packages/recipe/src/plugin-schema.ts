import type { OptionValues } from '@circlet/plugins';
import * as z from 'zod';
import { builtInLoss, commonLossSchema, type LossRecipe, lossSchema } from './loss-schema.ts';

/** A plugin is a user's file that defines a loss, say. Its options pass here, and are checked once it is loaded. */
export const optionsSchema: z.ZodType<OptionValues> = z.record(z.string(), z.unknown());

const entry = z.looseObject({
  kind: z.string().min(1).describe('Name under which a plugin defines it.'),
  options: optionsSchema.default({}).describe('Its options. You may also write them directly beside kind.'),
});

/** One entry of `data.transforms`. Keys beside `kind` are options, as they are for a built-in loss. */
export const transformSchema: z.ZodType<{ kind: string; options: OptionValues }> = entry.transform(
  ({ kind, options, ...beside }) => ({ kind, options: { ...options, ...beside } }),
);

const pluginLoss = entry
  .extend({ level: z.enum(['pair', 'class']).optional() })
  .and(commonLossSchema)
  .transform(({ kind, level, options, weight, input, parts, ...beside }) => ({
    kind,
    ...(level === undefined ? {} : { level }),
    options: { ...options, ...beside },
    weight,
    input,
    parts,
  }));

/** One loss of a recipe that has plugins: a built-in one if its kind says so, and else a plugin's. */
export const pluginLossSchema: z.ZodType<LossRecipe> = z.unknown().transform((written, context) => {
  const isBuiltIn = builtInLoss((written as { kind?: unknown } | null)?.kind) !== undefined;
  const result = (isBuiltIn ? lossSchema : pluginLoss).safeParse(written, { reportInput: true });
  context.issues.push(...((result.error?.issues ?? []) as z.core.$ZodRawIssue[]));
  return result.data as LossRecipe;
});
