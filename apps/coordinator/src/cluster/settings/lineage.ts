import type { Recipe, WrittenRecipe } from '@circlet/recipe';
import type { ResumeChange } from '@circlet/recipe/internal';
import { readStoredRecipe } from './effective-recipe.ts';
import { chosenChanges, type SavedRun } from './resume-changes.ts';

/** Says whether a job continues an experiment, or begins another whose scores must not replace the earlier ones. */
export interface Lineage {
  /** The run in another folder that this job resumes. A fork changes how it trains, or leaves out its last steps. */
  readonly resumed: {
    readonly run: string;
    /** The run's folder, or its URL if that folder is a download. */
    readonly name: string;
    readonly step: number | undefined;
    readonly isFork: boolean;
  } | null;
  /** The folder or URL of the run from which this one, or an earlier job of it, was forked, and the step at which it was. */
  readonly forkedFrom: string | undefined;
  readonly forkedAtStep: number | undefined;
  /** Whether the folder holds an attempt with other settings, which has saved nothing. */
  readonly replacesAttempt: boolean;
}

interface Launch {
  readonly resume: SavedRun | null;
  /** The attempt that the run's own folder holds, with its checkpoint and its recipe's file. */
  readonly earlier: { readonly resume: object | null; readonly recipe: string } | null;
  readonly recipe: Recipe;
  readonly written: WrittenRecipe;
}

/** A change of these keys trains the same model. */
const INCIDENTAL_KEYS = [
  /^(?:name|description)$/,
  // These say where files lie. A resume checks the contents of the data and the plugins.
  /^(?:plugins|model\.initialWeights|data\.(?:source|imageRoot|more\.\d+\.source))$/,
  /^validation\.(?:everySteps|everyEpochs|verification)\b/,
  // These only save memory.
  /^(?:model\.recompute|batch\.keepActivations|head\.sharded)\b/,
];

export function lineageOf({ resume, earlier, recipe, written }: Launch): Lineage {
  const inherited = { forkedFrom: resume?.forkedFrom, forkedAtStep: resume?.forkedAtStep };
  if (earlier?.resume != null) return { resumed: null, ...inherited, replacesAttempt: false };
  const changesSince = (stored: Recipe): ResumeChange[] =>
    chosenChanges(stored, recipe, written).filter(({ rule }) => rule.inPlace === undefined);
  let replacesAttempt: boolean;
  try {
    replacesAttempt = earlier !== null && changesSince(readStoredRecipe(earlier.recipe)).length > 0;
  } catch {
    // Nothing else reads the recipe of such an attempt, so a damaged one must not end this job.
    replacesAttempt = true;
  }
  if (resume === null) return { resumed: null, ...inherited, replacesAttempt };
  const { run, url: name = run, step, hasLaterStep = false } = resume;
  const isIncidental = ({ key }: ResumeChange): boolean =>
    key === 'batch.shardSize'
      ? recipe.batch.shardSize === resume.microBatchSize
      : INCIDENTAL_KEYS.some((pattern) => pattern.test(key));
  const isFork = hasLaterStep || !changesSince(resume.trainedRecipe).every(isIncidental);
  return {
    resumed: { run, name, step, isFork },
    ...(isFork ? { forkedFrom: name, forkedAtStep: step } : inherited),
    replacesAttempt,
  };
}
