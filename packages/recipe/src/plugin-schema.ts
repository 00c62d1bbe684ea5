import type { OptionValues } from '@circlet/plugins';
import * as z from 'zod';
import { builtInLoss, commonLossSchema, type LossRecipe, lossSchema } from './loss-schema.ts';

/**
 * This file has the schemas for the entries of a recipe that name a plugin, a user's file that defines a loss or a
 * transform, for example. Any options are accepted here, and checked once the plugin is loaded.
 */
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

/** Parses one loss of a recipe that has plugins: as a built-in loss if `kind` names one, and else as a plugin's. */
export const pluginLossSchema: z.ZodType<LossRecipe> = z.unknown().transform((written, context) => {
  const isBuiltIn = builtInLoss((written as { kind?: unknown } | null)?.kind) !== undefined;
  const result = (isBuiltIn ? lossSchema : pluginLoss).safeParse(written, { reportInput: true });
  context.issues.push(...((result.error?.issues ?? []) as z.core.$ZodRawIssue[]));
  return result.data as LossRecipe;
});
