import * as z from 'zod';
import type { Recipe, TeacherRecipe } from './recipe.ts';
import { count, positive } from './value-schemas.ts';

export const teacherSchema: z.ZodType<TeacherRecipe> = z.strictObject({
  model: z.string().min(1).describe('The teacher: anything that --model takes, such as the folder of a run.'),
  loss: z
    .enum(['cosine', 'similarity'])
    .optional()
    .describe(
      "cosine pulls each embedding to the teacher's, so both models share one space. similarity matches the similarities within the global batch, which suits a pretrained student. Default: cosine if both have the same dimension.",
    ),
  weight: positive.default(100).describe("Factor on the teacher's loss, beside the other losses."),
  dimension: count.optional().describe("Dimension of the teacher's embeddings. Circlet sets it."),
  sha256: z
    .string()
    .optional()
    .describe(
      "Hash of the teacher's weights file without large class weights, or of a checkpoint's state.json. Circlet sets it.",
    ),
});

/** Returns the loss by which a recipe learns from its teacher, or null if it has no teacher. */
export function teacherLoss({ teacher, model }: Pick<Recipe, 'teacher' | 'model'>): 'cosine' | 'similarity' | null {
  if (teacher == null) return null;
  const { dimension = model.embeddingDimension } = teacher;
  return teacher.loss ?? (dimension === model.embeddingDimension ? 'cosine' : 'similarity');
}

/** Returns a message for each key that conflicts with the teacher, or with its absence. */
export function teacherProblems(recipe: Recipe): string[] {
  const { teacher, losses, data, model, batch } = recipe;
  const loss = teacherLoss(recipe);
  const dimension = teacher?.dimension ?? model.embeddingDimension;
  return [
    losses.length === 0 && loss === null && 'losses: expected at least one loss; add one, or pass --teacher=MODEL',
    data.unlabeled === true &&
      losses.length > 0 &&
      'data.unlabeled: the losses need labels; pass --unlabeled, which removes them, or set this key to false',
    loss === 'cosine' &&
      dimension !== model.embeddingDimension &&
      `teacher.loss: cosine needs the teacher's ${dimension} dimensions, but the model has ${model.embeddingDimension}; pass --embedding-dim=${dimension}, or set this key to similarity`,
    loss === 'similarity' &&
      batch.global < 3 &&
      `batch.global: teacher.loss similarity ranks the other images of a batch, and ${batch.global} are too few; use at least 3`,
  ].filter((problem) => problem !== false);
}
