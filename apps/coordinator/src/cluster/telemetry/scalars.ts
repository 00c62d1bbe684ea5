import { flattenRecipe } from '@circlet/common/internal';
import { type ControlMessage, numLeftOut } from '@circlet/protocol';
import { type Recipe, withoutGraph } from '@circlet/recipe';
import type { Report } from '../output/report.ts';
import { stepRate } from '../output/step-rate.ts';

/** The values of one step, which TensorBoard and MLflow show as `group/name`. */
export interface StepScalars {
  readonly group: 'train' | 'validation' | 'verification' | 'final';
  readonly step: number;
  /** NaN means that a value was not measured, except for the loss. */
  readonly scalars: Readonly<Record<string, number>>;
}

export type FinalReport = Pick<Report, 'steps' | 'scores' | 'threshold'> &
  Partial<Pick<Report, 'modelStep' | 'conventions'>>;

export type Hyperparameters = Readonly<Record<string, string | number | boolean>>;

export function scalarsOf({ kind, body }: ControlMessage): StepScalars | null {
  if (kind === 'progress') {
    const scalars = {
      loss: body.loss,
      learning_rate: body.learningRate,
      gradient_norm: body.gradientNorm,
      images_per_second: stepRate(body),
      positive_similarity: body.meanPositive,
      negative_similarity: body.meanNegative,
    };
    return { group: 'train', step: body.step + 1, scalars };
  }
  if (kind !== 'evaluation') return null;
  const { what, step, scores, threshold, conventions } = body;
  const scalars = Object.fromEntries(scores.map(({ name, value }) => [name, value]));
  if (what === 'verification') return { group: what, step, scalars };
  // `unseen` means the held-out images. Only the final evaluation has a similarity threshold. It may use other images
  // or earlier weights than the validations, so it has a group of its own.
  const isValidation = (what === 'validation' || what === 'unseen') && threshold === undefined;
  return isValidation ? { group: 'validation', step, scalars: withLeftOut(scalars, conventions) } : null;
}

export function finalScalars({ steps, scores, threshold, conventions = [] }: FinalReport): StepScalars | null {
  if (scores === null) return null;
  const { value = NaN, falseAcceptRate = NaN, falseRejectRate = NaN } = threshold ?? {};
  const scalars = { ...withLeftOut(scores, conventions), threshold: value, falseAcceptRate, falseRejectRate };
  return { group: 'final', step: steps, scalars };
}

function withLeftOut(scores: StepScalars['scalars'], conventions: readonly string[]): StepScalars['scalars'] {
  const leftOutQueries = numLeftOut(conventions);
  return leftOutQueries === 0 ? scores : { ...scores, leftOutQueries };
}

/** Returns a recipe's values under the keys that `--set` takes, such as `losses.0.gamma`. */
export function hyperparametersOf(recipe: Recipe): Hyperparameters {
  const entries = [...flattenRecipe(withoutGraph(recipe))];
  return Object.fromEntries(
    entries.map(([key, value]) => [
      key,
      (Array.isArray(value) ? JSON.stringify(value) : value) as Hyperparameters[string],
    ]),
  );
}
