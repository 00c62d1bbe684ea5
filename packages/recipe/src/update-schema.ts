// These schemas validate a recipe's `optimizer` and `schedule`, which together define the weight update.
import * as z from 'zod';
import { OPTIMIZERS } from './optimizers/table.ts';
import { type CommonOptimizerKeys, type OptimizerRecipe, type ScheduleRecipe } from './recipe.ts';
import { count, fraction, nonNegative, nonNegativeInt, positive } from './value-schemas.ts';

const commonOptimizerKeys: { [Key in keyof Required<CommonOptimizerKeys>]: z.ZodType<CommonOptimizerKeys[Key]> } = {
  learningRate: positive.describe('Peak learning rate, which the schedule scales.'),
  rateFactors: z
    .array(
      z.strictObject({
        layer: z
          .string()
          .min(1)
          .describe('Prefix of the parameter names, such as fc or layer4.2. Use head for the class weights.'),
        factor: nonNegative.describe(
          'Multiplier of the learning rate. 0 freezes these parameters: they get no gradient, optimizer state or all-reduce.',
        ),
      }),
    )
    .default([])
    .describe('Per-layer learning rates, like parameter groups in PyTorch. The last matching entry wins.'),
  weightDecay: nonNegative
    .default(0)
    .describe('Weight decay as in PyTorch: an L2 penalty for sgd and adam, and decoupled for adamw.'),
  decayed: z
    .array(z.enum(['weight', 'bias', 'norm-scale', 'norm-offset', 'prelu', 'head']))
    .default(['weight', 'head'])
    .describe('Types of parameters that weight decay applies to.'),
  clipNorm: positive
    .nullable()
    .default(null)
    .describe(
      'Clips the global L2 norm of the gradients to this value, like clip_grad_norm_. null turns clipping off.',
    ),
  clipHead: z
    .boolean()
    .optional()
    .describe(
      'false leaves the class weights out of clipNorm, as arcface_torch does. Their gradient grows as they shrink, so one short row could otherwise stall the backbone. Default: true.',
    ),
  headDecayFloor: positive
    .optional()
    .describe(
      "Weight decay skips a row of the class weights while all its values are within this distance of 0, so that a rare class's row cannot vanish. Default: every row decays.",
    ),
  maxRefused: count
    .default(5)
    .describe(
      'The run stops after this many consecutive steps with a non-finite loss or gradient. Each such step is skipped.',
    ),
};

const optimizerSchemas = Object.entries(OPTIMIZERS).map(([kind, { description, options }]): z.ZodObject =>
  z.strictObject({ kind: z.literal(kind).describe(description), ...commonOptimizerKeys, ...options }),
);

export const optimizerSchema = z.discriminatedUnion(
  'kind',
  optimizerSchemas as [z.ZodObject],
) as z.ZodType as z.ZodType<OptimizerRecipe>;

export const DEFAULT_WARMUP_FROM = 0.01;

const warmup = {
  warmupEpochs: nonNegative.default(0).describe('Length of the linear warm-up in epochs.'),
  warmupSteps: nonNegativeInt
    .default(0)
    .describe('Length of the linear warm-up in steps. Set this or warmupEpochs, not both.'),
  warmupFrom: fraction
    .default(DEFAULT_WARMUP_FROM)
    .describe('Learning rate at the start of the warm-up, as a fraction of the peak.'),
};

const holdUntil = nonNegative
  .lt(1)
  .optional()
  .describe('The rate stays at its peak until this fraction of training, and the decay spans the rest. Default: 0.');

export const scheduleSchema: z.ZodType<ScheduleRecipe> = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('cosine').describe('Cosine annealing, like CosineAnnealingLR.'),
    final: fraction.default(0).describe('Learning rate at the end of training, as a fraction of the peak.'),
    holdUntil,
    ...warmup,
  }),
  z.strictObject({
    kind: z.literal('step').describe('Drops at milestones, like MultiStepLR.'),
    milestones: z
      .array(z.number().gt(0).lt(1))
      .min(1)
      .describe('Increasing fractions of training at which the learning rate drops, such as [0.5, 0.7, 0.9].'),
    factor: z.number().gt(0).lt(1).default(0.1).describe('Multiplier of the learning rate at each milestone.'),
    dropsInWarmup: z
      .boolean()
      .optional()
      .describe(
        'Whether a milestone inside the warm-up lowers the rate at once, or only when the warm-up ends. Default: true for a new run. A resumed run keeps its rates.',
      ),
    ...warmup,
  }),
  z.strictObject({
    kind: z.literal('polynomial').describe('Polynomial decay, like PolynomialLR.'),
    power: positive.default(2).describe('The learning rate falls as (1 − progress)^power. 1 gives a linear decay.'),
    final: fraction.optional().describe('Learning rate at the end of training, as a fraction of the peak. Default: 0.'),
    holdUntil,
    ...warmup,
  }),
  z.strictObject({ kind: z.literal('constant').describe('A constant learning rate after the warm-up.'), ...warmup }),
]);
