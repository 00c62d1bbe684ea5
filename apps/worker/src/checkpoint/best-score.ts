// Decides whether a resumed run keeps its best validation. It does if the score has the run's own fingerprint, and the
// checkpoint of that step is intact.
import { createHash } from 'node:crypto';
import { type CheckpointState, readCheckpointState, type RunFolder } from '@circlet/checkpoint';
import { isRecord, messageOf } from '@circlet/common';
import { parseStoredRecipe, type Recipe } from '@circlet/recipe';
import { recipeFingerprint, type ScoreFingerprint, whyIncomparable } from '@circlet/recipe/internal';
import type { TrainingData } from '@circlet/training/loader';
import type { Progress } from '../loop/progress.ts';
import type { RunLogger } from './restore.ts';

type ScoredData = Pick<TrainingData, 'validation' | 'test' | 'content'>;
export type BestScore = Pick<Progress, 'best' | 'validationsSinceBest'>;
type SavedState = Pick<CheckpointState, 'step' | 'recipe' | 'sampler'>;

export interface BestScoreContext {
  readonly recipe: Recipe;
  readonly data: ScoredData;
  readonly runFolder: RunFolder;
  readonly log: RunLogger;
  readonly signal: AbortSignal;
}

const NO_BEST: BestScore = { best: null, validationsSinceBest: 0 };

/** Returns the fingerprint of the validation scores that a recipe gets on this data. */
export function scoreFingerprint(recipe: Recipe, { validation, test, content }: ScoredData): ScoreFingerprint {
  const images = validation ?? test;
  const hash = createHash('sha256').update(`${images?.dataset.fingerprint} ${content}`);
  if (images !== null) hash.update(images.itemsFor(recipe));
  return { ...recipeFingerprint(recipe), 'the validation images': hash.digest('hex') };
}

/** Returns the best score with which a run continues from the checkpoint `resumed`. Only rank 0 calls it. */
export async function resumedBest(
  context: BestScoreContext,
  resumed: SavedState,
  saved: BestScore,
): Promise<BestScore> {
  const { recipe, data, log, signal } = context;
  const { best, validationsSinceBest } = saved;
  if (best === null && validationsSinceBest === 0) return NO_BEST;
  const isElsewhere = best !== null && best.step !== resumed.step;
  const scored = isElsewhere ? await stateOfStep(context, best.step).catch(messageOf) : resumed;
  signal.throwIfAborted();
  const isMissing = typeof scored === 'string';
  const fingerprint = best?.fingerprint ?? migratedFingerprint(isMissing ? resumed : scored, data);
  const reason = whyIncomparable(fingerprint, scoreFingerprint(recipe, data));
  if (reason !== null) {
    log('note', reason);
    return NO_BEST;
  }
  // Without `bestCheckpoint`, the score only serves early stopping.
  if (isMissing && recipe.validation.bestCheckpoint) {
    log(
      'warn',
      `The checkpoint of the best validation, at step ${best?.step}, is gone, so the best checkpoint and early stopping start again: ${scored}`,
    );
    return NO_BEST;
  }
  return { best: best && { ...best, fingerprint }, validationsSinceBest };
}

async function stateOfStep({ runFolder, signal }: BestScoreContext, step: number): Promise<SavedState> {
  await using checkpoint = await runFolder.openCheckpoint(step, { signal });
  return await readCheckpointState(checkpoint.path);
}

/** A score that was stored without a fingerprint gets it from the recipe and the images of the checkpoint that scored. */
function migratedFingerprint(
  { recipe, sampler }: SavedState,
  { validation, test, content }: ScoredData,
): ScoreFingerprint {
  const stored = isRecord(sampler) ? sampler['content'] : undefined;
  return scoreFingerprint(parseStoredRecipe(recipe), {
    validation,
    test,
    content: typeof stored === 'string' ? stored : content,
  });
}

/** Copies the resumed and the best checkpoint into the run's folder, which then needs no other. A failure only warns. */
export async function adoptCheckpoints(
  { recipe, runFolder, log, signal }: BestScoreContext,
  step: number,
  { best }: BestScore,
): Promise<void> {
  const steps = best !== null && recipe.validation.bestCheckpoint ? [step, best.step] : [step];
  await runFolder.adoptCheckpoints(steps, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    log('warn', `Keep the resumed run's folder, because this run could not copy its checkpoints: ${messageOf(error)}`);
  });
}
