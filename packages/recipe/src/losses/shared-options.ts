import * as z from 'zod';
import type { CheckContext } from './register.ts';

/** The miner that selects the pairs of a pair-level loss. */
export type MiningRecipe =
  | { readonly kind: 'hard' }
  | { readonly kind: 'semi-hard'; readonly margin: number }
  | { readonly kind: 'multi-similarity'; readonly epsilon: number };

/** The cross-batch memory (XBM): embeddings of past batches that anchors are also compared with. */
export interface MemoryRecipe {
  readonly size: number;
  readonly warmupSteps: number;
}

export const mining: z.ZodType<MiningRecipe | null> = z
  .discriminatedUnion('kind', [
    z.strictObject({
      kind: z.literal('hard').describe('Keeps the hardest positive and the hardest negative of each anchor.'),
    }),
    z.strictObject({
      kind: z
        .literal('semi-hard')
        .describe('Keeps all positives, and the negatives within a margin below the hardest positive.'),
      margin: z.number().positive().describe('Width of the semi-hard band, in cosine similarity.'),
    }),
    z.strictObject({
      kind: z.literal('multi-similarity').describe('Uses the miner of the multi-similarity loss.'),
      epsilon: z.number().default(0.1).describe('Margin ε of the miner.'),
    }),
  ])
  .nullable()
  .default(null)
  .describe('Miner that selects pairs from the batch. null uses all pairs.');

export const memory: z.ZodType<MemoryRecipe | null> = z
  .strictObject({
    size: z
      .int()
      .positive()
      .max(2 ** 20)
      .describe('Number of recent embeddings in the memory. Each anchor is compared with all of them.'),
    warmupSteps: z
      .int()
      .min(0)
      .default(0)
      .describe('Number of initial steps whose embeddings are not stored, because they still drift too fast.'),
  })
  .nullable()
  .default(null)
  .describe(
    'Cross-batch memory (XBM), which also compares anchors with embeddings of past batches. null turns it off.',
  );

export const normalize: z.ZodType<boolean> = z
  .boolean()
  .default(true)
  .describe('L2-normalizes the embeddings first. The original paper of the loss does not.');

export const scale: z.ZodNumber = z.number().positive().describe('Scale that turns cosine similarities into logits.');

/** Checks that the embedding splits into the equal parts that an ensemble's option `key` asks for. */
export function checkSplit(key: string, numParts: number, { path, dimension }: CheckContext): string[] {
  if (dimension % numParts === 0) return [];
  return [
    `${path}.${key}: the loss sees ${dimension} dimensions, which cannot be split into ${numParts} equal parts; change this key or model.embeddingDimension`,
  ];
}

export const labelSmoothing: z.ZodType<number | undefined> = z
  .number()
  .min(0)
  .lt(1)
  .optional()
  .describe('Label smoothing, as in CrossEntropyLoss, of the logits with their scale and margin. Default: 0.');
