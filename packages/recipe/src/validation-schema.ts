import * as z from 'zod';
import { DATA_KINDS, type Recipe, type ValidationRecipe } from './recipe.ts';
import { count, inputShape, nonNegative, nonNegativeInt } from './value-schemas.ts';

/** Each verification set has a curve of its own in the dashboard, and a series in Prometheus. */
export const MAX_VERIFICATION_SETS = 16;

/** Tells whether a recipe asks for a choice that only validation images may make. */
export function needsValidationImages({ model, validation }: Pick<Recipe, 'model' | 'validation'>): boolean {
  return validation.earlyStop !== null || validation.keepPretrained === true || model.whitening === true;
}

/** The keys of a recipe's `validation`. */
export const validationSchema: z.ZodType<ValidationRecipe> = z.strictObject({
  everySteps: nonNegativeInt
    .default(0)
    .describe('Validates every this many steps. With 0 here and in everyEpochs, validation runs only at the end.'),
  everyEpochs: nonNegative.default(0).describe('Validates every this many epochs. 0 turns that off.'),
  bestCheckpoint: z
    .boolean()
    .default(true)
    .describe(
      'Makes the checkpoint with the best score on the validation images the model. The reported images never choose it.',
    ),
  metric: z
    .enum(['recallAt1', 'map', 'mapAtR'])
    .optional()
    .describe('The metric that picks the best checkpoint and decides an early stop. Default: recallAt1.'),
  classEvery: z
    .union([z.int().min(2), z.literal([0, 'auto'])])
    .optional()
    .describe(
      'Validates on every n-th training class, which is then not trained. 0 takes none. auto takes the val split of data that also has a test split, and otherwise a fifth of the training classes, or of the images of fewer than ten classes, or up to half of very small data. Default: auto for a new run with earlyStop, keepPretrained or model.whitening.',
    ),
  by: z
    .enum(['class', 'name', 'image'])
    .optional()
    .describe('What classEvery counts, as data.unseenBy does. Default: class.'),
  keepPretrained: z
    .boolean()
    .optional()
    .describe(
      'Also evaluates the untouched initial weights on the held-out images, reports their metrics as pretrained, and keeps them if they validate better in validation.metric, or by more than 0.01 and one query in Recall@1. Default: false.',
    ),
  pretrainedInput: z
    .strictObject({
      inputShape: inputShape.describe('Input size as [height, width, channels].'),
      fit: z.enum(['fill', 'cover']).describe('Replaces data.resize.fit.'),
      cropFraction: z.number().min(0.5).max(1).optional().describe('Replaces data.resize.cropFraction.'),
    })
    .optional()
    .describe(
      'With keepPretrained, also tries the pretrained weights on this input. If they win, recipe.yaml describes that input, and the recipe that was trained is kept as recipe-as-trained.yaml.',
    ),
  interpolate: z
    .boolean()
    .optional()
    .describe(
      'With keepPretrained, also tries the mean of the trained and the pretrained weights (WiSE-FT). Default: false.',
    ),
  maxImages: z
    .strictObject({
      train: count.min(12).optional().describe('Training images from which whitening is computed. Default: 20,000.'),
      validation: count.min(12).optional().describe('Validation images that are scored. Default: all.'),
      test: count.min(12).optional().describe('Held-out images that are scored. Default: all.'),
    })
    .optional()
    .describe('Embeds only a sample of a larger split, with fewer images of each class and then fewer classes.'),
  sampleSeed: nonNegativeInt
    .optional()
    .describe(
      'Seed of the samples of validation and held-out images. A new run that samples them sets it to 1, so that all seeds score the same images. A stored run without it uses its own seed.',
    ),
  verification: z
    .array(
      z.strictObject({
        source: z.string().min(1).describe("Path of the images, such as InsightFace's lfw.bin or a folder."),
        pairs: z
          .string()
          .min(1)
          .optional()
          .describe("List of pairs such as LFW's pairs.txt, if the images bring none."),
        kind: z.enum(DATA_KINDS).optional().describe('Format of the images, such as cfp-fp. Default: auto.'),
      }),
    )
    .max(MAX_VERIFICATION_SETS)
    .optional()
    .describe(
      'Verification sets whose accuracy is reported at each validation, or else after each epoch, and after the last step. They never choose a checkpoint.',
    ),
  earlyStop: z
    .strictObject({ patience: count.describe('Number of validations without improvement after which training stops.') })
    .nullable()
    .default(null)
    .describe('Stops training when validation no longer improves. null turns early stopping off.'),
});
