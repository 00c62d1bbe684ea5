// Decides whether a resumed run keeps its best validation. It does if the score has the run's own fingerprint, and the
// checkpoint of that step is neither missing nor damaged.
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import {
  CheckpointDamagedError,
  checkpointFolder,
  checkpointName,
  type CheckpointState,
  type LocalCheckpoint,
  readCheckpointState,
  type RunFolder,
} from '@circlet/checkpoint';
import type { DownloadOptions } from '@circlet/checkpoint/internal';
import { isRecord, messageOf } from '@circlet/common';
import { matchRules } from '@circlet/inference';
import { parseStoredRecipe, type Recipe } from '@circlet/recipe';
import { recipeFingerprint, type ScoreFingerprint, whyIncomparable } from '@circlet/recipe/internal';
import type { TrainingData } from '@circlet/training/loader';
import { decodeProgress, type Progress } from '../loop/progress.ts';
import type { RunLogger } from './restore.ts';

type ScoredData = Pick<TrainingData, 'validation' | 'content'>;
type BestScore = Pick<Progress, 'best' | 'validationsSinceBest' | 'sparedSteps' | 'firstModel'>;
type Best = NonNullable<Progress['best']>;
type SavedState = Pick<CheckpointState, 'step' | 'recipe' | 'sampler'>;

export interface BestScoreContext {
  readonly recipe: Recipe;
  readonly data: ScoredData;
  readonly runFolder: RunFolder;
  readonly log: RunLogger;
  readonly signal: AbortSignal;
  /** Whether the job has trained, and so has verified or written its best checkpoint. Default: false. */
  readonly isRunning?: boolean;
}

/** Tells whether an error is about a checkpoint's contents. Any other is a failure to read it, which may pass. */
export function isLostCheckpoint(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'CIRCLET_CHECKPOINT_MISSING' || code === 'CIRCLET_CHECKPOINT_DAMAGED';
}

/** Returns the fingerprint of the validation scores that a recipe gets on this data. */
export function scoreFingerprint(recipe: Recipe, { validation, content }: ScoredData): ScoreFingerprint {
  const hash = createHash('sha256').update(`${validation?.dataset.fingerprint} ${content}`);
  if (validation !== null) {
    const items = validation.itemsFor(recipe);
    hash.update(items).update(matchRules(validation.dataset, items).cameras ?? '');
  }
  return { ...recipeFingerprint(recipe), 'the validation images': hash.digest('hex') };
}

/** Returns the best score with which a run continues from the checkpoint `resumed`. Only rank 0 calls it. */
export async function resumedBest(
  context: BestScoreContext,
  resumed: SavedState,
  saved: BestScore,
): Promise<BestScore> {
  const { recipe, data, log, signal } = context;
  const { best, validationsSinceBest, sparedSteps } = saved;
  const firstModel = recipe.validation.keepPretrained === true ? saved.firstModel : null;
  const restarted: BestScore = { best: null, validationsSinceBest: 0, sparedSteps, firstModel };
  if (best === null && firstModel === null && validationsSinceBest === 0) return restarted;
  // The best score may be of the test images, as in earlier releases, or of a `val` split that is now reported.
  if (data.validation === null) {
    const spared = best !== null && recipe.validation.bestCheckpoint ? [best.step] : [];
    if (spared.length > 0)
      log(
        'note',
        `Reported images never choose the model, so it will be the last step's. The checkpoint of step ${spared[0]} is kept.`,
      );
    return { ...restarted, firstModel: null, sparedSteps: [...sparedSteps, ...spared] };
  }
  const isElsewhere = best !== null && best.step !== resumed.step;
  const scored = isElsewhere ? await stateOfBest(context, best).catch((error: Error) => error) : resumed;
  signal.throwIfAborted();
  const hasFailed = scored instanceof Error;
  const fingerprint = (best ?? firstModel)?.fingerprint ?? migratedFingerprint(hasFailed ? resumed : scored, data);
  const reason = whyIncomparable(fingerprint, scoreFingerprint(recipe, data));
  // The job that earned the score had no hash of the images if one of them could not be read.
  const unhashed = scoreFingerprint(recipe, { validation: data.validation, content: undefined });
  if (reason !== null && whyIncomparable(fingerprint, unhashed) !== null) {
    log('note', reason);
    return { ...restarted, firstModel: null };
  }
  const kept = { ...restarted, best: best && { ...best, fingerprint }, validationsSinceBest };
  // Without `bestCheckpoint`, the score only serves early stopping.
  if (!hasFailed || best === null || !recipe.validation.bestCheckpoint) return kept;
  const subject = `The checkpoint of the best validation, at step ${best.step},`;
  if (!isLostCheckpoint(scored)) {
    log('warn', `${subject} stays the best, and must be readable when the run ends: ${scored.message}`);
    return kept;
  }
  log('warn', `${subject} is gone, so the best checkpoint and early stopping start again: ${scored.message}`);
  return { ...restarted, sparedSteps: [...sparedSteps, best.step] };
}

async function stateOfBest({ runFolder, signal, isRunning }: BestScoreContext, best: Best): Promise<SavedState> {
  const state = await runFolder.checkpointState(best.step, /* verifies */ isRunning !== true, signal);
  assertEarned(best, state, join(checkpointFolder(runFolder.path), checkpointName(best.step)));
  return state;
}

/** A run that went back to an earlier checkpoint trains steps again, so the step's number alone does not identify the best one. */
function assertEarned({ step, score }: Best, { metadata }: CheckpointState, path: string): void {
  const { best: own } = decodeProgress(metadata['progress'], step);
  if (own?.step !== step || own.score !== score)
    throw new CheckpointDamagedError(path, `it holds other weights than were validated at step ${step}`);
}

/** Opens the checkpoint that earned the best score. @throws CheckpointError */
export async function openBestCheckpoint(
  runFolder: RunFolder,
  best: Best,
  options: DownloadOptions,
): Promise<LocalCheckpoint> {
  const checkpoint = await runFolder.openCheckpoint(best.step, options);
  try {
    assertEarned(best, await readCheckpointState(checkpoint.path), checkpoint.path);
    return checkpoint;
  } catch (error) {
    await checkpoint[Symbol.asyncDispose]();
    throw error;
  }
}

/** A score that was stored without a fingerprint gets it from the recipe and the images of the checkpoint that scored. */
function migratedFingerprint({ recipe, sampler }: SavedState, { validation, content }: ScoredData): ScoreFingerprint {
  const stored = isRecord(sampler) ? sampler['content'] : undefined;
  return scoreFingerprint(parseStoredRecipe(recipe), {
    validation,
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
