// These schemas of single values are shared by the sections of a recipe.
import * as z from 'zod';

export const count: z.ZodInt = z.int().positive();
export const nonNegativeInt: z.ZodInt = z.int().min(0);
export const positive: z.ZodNumber = z.number().positive();
export const nonNegative: z.ZodNumber = z.number().min(0);
export const fraction: z.ZodNumber = z.number().min(0).max(1);
export const optionalText: z.ZodDefault<z.ZodNullable<z.ZodString>> = z.string().min(1).nullable().default(null);
export const optionalCount: z.ZodDefault<z.ZodNullable<z.ZodInt>> = count.nullable().default(null);

/** An image's height, width and channels. */
export const inputShape: z.ZodType<[number, number, 1 | 3]> = z.tuple([
  count,
  count,
  z.union([z.literal(1), z.literal(3)]),
]);
