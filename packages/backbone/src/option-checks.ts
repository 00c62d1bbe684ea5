import * as z from 'zod';
import { type ImageShape, inputShapeProblems } from './input-size.ts';

/** The recipe key `model.dropout`, which several backbones share. */
export const dropoutOption: z.ZodType<number> = z
  .number()
  .min(0)
  .lt(1)
  .default(0)
  .describe('Dropout probability before the last linear layer of an IResNet, or after the pooling of pcb.');

/** The options that all convolutional backbones share. */
interface SharedOptions {
  readonly inputShape: ImageShape;
  /** The product of the network's strides, which is the smallest height and width that an image may have. */
  readonly reduction: number;
  readonly embeddingDimension: number;
  readonly widthMultiplier: number;
  readonly dropout: number;
  /** The stages that use activation checkpointing. */
  readonly recompute: readonly number[];
}

/** Returns a message for each bad shared option. */
export function sharedProblems(options: SharedOptions): string[] {
  const { inputShape, reduction, embeddingDimension, widthMultiplier, dropout, recompute } = options;
  const problems = inputShapeProblems(inputShape, reduction);
  if (!Number.isInteger(embeddingDimension) || embeddingDimension < 1) {
    problems.push(`embeddingDimension must be an integer of at least 1, got ${embeddingDimension}`);
  }
  if (!(widthMultiplier > 0) || !Number.isInteger(64 * widthMultiplier)) {
    problems.push(`widthMultiplier must scale 64 channels to an integer (1, 0.5, 0.25 …), got ${widthMultiplier}`);
  }
  if (!(dropout >= 0 && dropout < 1)) problems.push(`dropout must be at least 0 and below 1, got ${dropout}`);
  if (!recompute.every((stage) => [1, 2, 3, 4].includes(stage))) {
    problems.push(`recompute must name stages from 1 to 4, got ${recompute.join(', ')}`);
  }
  return problems;
}

/** Checks that an embedding splits into equal parts. `part` names one in the message. */
export function partsProblems(embeddingDimension: number, numParts: number, part: string): string[] {
  return embeddingDimension % numParts === 0
    ? []
    : [
        `embeddingDimension must be a multiple of ${numParts}, with an equal part for each ${part}, got ${embeddingDimension}`,
      ];
}
