import * as z from 'zod';
import { type BuiltInLoss, registerLoss } from './register.ts';
import { labelSmoothing, memory, type MemoryRecipe, mining, type MiningRecipe } from './shared-options.ts';

interface CircleOptions {
  gamma: number;
  margin: number;
  optimumPositive: number | null;
  optimumNegative: number | null;
  deltaPositive: number | null;
  deltaNegative: number | null;
  detachWeights: boolean;
}

const optionalNumber = z.number().nullable().default(null);

const circle = {
  gamma: z.number().positive().describe('Scale γ. The paper uses 256 for faces, 128 for re-ID and 80 for retrieval.'),
  margin: z.number().describe('Relaxation margin m. The paper uses 0.25, and 0.4 for retrieval.'),
  optimumPositive: optionalNumber.describe('Optimum O_p of the positive similarities. null means 1 + m.'),
  optimumNegative: optionalNumber.describe('Optimum O_n of the negative similarities. null means −m.'),
  deltaPositive: optionalNumber.describe('Margin Δ_p of the positive similarities. null means 1 − m.'),
  deltaNegative: optionalNumber.describe('Margin Δ_n of the negative similarities. null means m.'),
  detachWeights: z
    .boolean()
    .default(true)
    .describe('Detaches the weights α from the gradient, as in Eq. 9 and 10 of the paper.'),
};

interface PairOptions extends CircleOptions {
  mining: MiningRecipe | null;
  /** The cross-batch memory (XBM), a queue of earlier embeddings that each batch is also compared with. */
  memory: MemoryRecipe | null;
  reduction: 'anchor-mean' | 'pooled' | 'pooled-triangle';
}

export const pairCircle: BuiltInLoss<'pair-circle', PairOptions> = registerLoss({
  name: 'pair-circle',
  description: 'Circle loss on the pairs of the global batch.',
  level: 'pair',
  options: {
    ...circle,
    mining,
    memory,
    reduction: z
      .enum(['anchor-mean', 'pooled', 'pooled-triangle'])
      .default('anchor-mean')
      .describe(
        'anchor-mean averages a loss per anchor. pooled computes one loss over all ordered pairs, and pooled-triangle counts each pair once.',
      ),
  },
  build: ({ options, library }) =>
    library.circleLoss({
      ...resolveCircleOptions(options),
      reduction: options.reduction,
      ...(options.mining && { mining: options.mining }),
    }),
});

type ClassOptions = CircleOptions & { labelSmoothing?: number | undefined };

export const classCircle: BuiltInLoss<'class-circle', ClassOptions> = registerLoss({
  name: 'class-circle',
  description: 'Circle loss against learned class weights.',
  level: 'class',
  options: { ...circle, labelSmoothing },
  build: ({ options, library }) =>
    library.classCircleLoss({ ...resolveCircleOptions(options), labelSmoothing: options.labelSmoothing ?? 0 }),
});

/** Returns γ, the optima and the margins. Those that the config leaves null follow from m, by Eq. 8 of the paper. */
function resolveCircleOptions({ gamma, margin, ...options }: CircleOptions) {
  return {
    gamma,
    optimumPositive: options.optimumPositive ?? 1 + margin,
    optimumNegative: options.optimumNegative ?? -margin,
    deltaPositive: options.deltaPositive ?? 1 - margin,
    deltaNegative: options.deltaNegative ?? margin,
    detach: options.detachWeights,
  };
}
