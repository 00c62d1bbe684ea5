import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LocalCheckpoint, RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { countTrainedClasses } from '@circlet/data';
import { putInitialWeights } from '@circlet/inference';
import { SELECTION } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import { CheckpointWriteError, copyState, saveModel, type Trainer } from '@circlet/training';
import type { HeldOut, TrainingData } from '@circlet/training/loader';
import { restoreAll, type RunLogger } from '../checkpoint/restore.ts';
import type { ControlLink } from '../control/control-link.ts';
import { evaluateRawPixels, type HeldOutScores, scoresMessage, skipEvaluation } from './evaluation.ts';
import { broadcastScalar } from './broadcast-scalar.ts';
import type { Progress } from './progress.ts';
import { isWorseThan, metricOf } from './validation.ts';

export interface FinishContext {
  readonly trainer: Trainer;
  readonly data: TrainingData;
  readonly group: Group;
  /** The connection to the coordinator, the process that supervises the workers and reports their results. */
  readonly link: ControlLink;
  readonly progress: Progress;
  /** Evaluates the current weights. The result is null on all ranks but 0. A baseline is not shown on the dashboard. */
  readonly evaluate: (
    heldOut: HeldOut | null,
    options?: { readonly isBaseline?: boolean },
  ) => Promise<HeldOutScores | null>;
  readonly runFolder: RunFolder;
  /** This is false if the run was stopped early. The model is then saved but not evaluated. */
  readonly complete: boolean;
  readonly recipe: Pick<Recipe, 'model' | 'seed' | 'validation'>;
  readonly log: RunLogger;
  /** Is called before earlier weights are restored, because training cannot continue from those. */
  readonly onRestore: () => void;
  /** This signal is aborted when the process group is dissolved, as after the loss of a worker. */
  readonly signal: AbortSignal;
}

/** A failed write of the model is retried after this delay, which doubles each time. */
const FIRST_RETRY_MS = 1_000;
const LONGEST_RETRY_MS = 60_000;
/** While it waits to retry, the worker checks for a stop request at this interval. */
const STOP_POLL_MS = 200;

/**
 * Saves the model, then evaluates it on the held-out (`unseen`) classes beside a raw-pixel baseline. Saving comes
 * first, so that a failed evaluation cannot lose the model. The best checkpoint replaces the saved model if it scores
 * higher. With `validation.keepPretrained`, so do the pretrained weights.
 *
 * @returns The path of the model, which rank 0 has written.
 * @throws CheckpointWriteError on rank 0, if the run is stopped before the model could be written.
 */
export async function finishTraining(finish: FinishContext): Promise<string> {
  const { trainer, data, group, link, recipe } = finish;
  const model = await writeModel(finish);
  const { unseen } = data.split;
  if (!finish.complete || unseen === null) return model;
  let scores = await evaluateBest(finish);
  let { step } = trainer;
  const keepsPretrained = recipe.validation.keepPretrained === true;
  const pretrained = keepsPretrained ? await evaluatePretrained(finish) : null;
  // If only the trained weights cannot be evaluated, as when their embeddings are not finite, they count as worse.
  const isWorse = pretrained !== null && (scores === null || isWorseThan(scores, pretrained, recipe.validation));
  if (keepsPretrained && (await broadcastScalar(group, 'pretrained', Number(isWorse))) === 1) {
    await writeModel(finish);
    scores = await evaluateTest(finish);
    step = 0;
  }
  if (scores === null) return model;
  const selection = selectionOf(finish, pretrained !== null);
  const conventions = { ...scores.conventions, ...(selection !== null && { [SELECTION]: selection }) };
  if (pretrained !== null) link.send('evaluation', scoresMessage('pretrained', 0, pretrained, data.split));
  // This picks the similarity above which two images count as a match. Its argument says if test classes were trained.
  const threshold = scores.calibrate(countTrainedClasses(data.split) > 0);
  link.send('evaluation', {
    ...scoresMessage('unseen', step, { ...scores, conventions }, data.split),
    ...(threshold !== null && { threshold: { json: JSON.stringify(threshold) } }),
  });
  const raw = await evaluateRawPixels(data, unseen).catch(
    skipEvaluation((error) => finish.log('warn', `the raw-pixel baseline was skipped: ${error.message}`)),
  );
  if (raw !== null) link.send('evaluation', scoresMessage('raw-pixels', step, raw, data.split));
  return model;
}

function evaluateTest({ trainer, data, link, evaluate }: FinishContext): Promise<HeldOutScores | null> {
  link.setPhase(trainer.step, 'evaluation');
  return evaluate(data.test);
}

/** Restores and writes the weights of the best validation if they beat the last ones, and evaluates whichever are kept. */
async function evaluateBest(finish: FinishContext): Promise<HeldOutScores | null> {
  const { trainer, data, group, link, progress, recipe, evaluate } = finish;
  const best = recipe.validation.bestCheckpoint ? progress.best : null;
  link.setPhase(trainer.step, 'evaluation');
  const validation = best === null ? null : data.validation;
  const last = await evaluate(validation ?? data.test);
  const isBetter = last !== null && best !== null && best.score > Math.fround(last[metricOf(recipe.validation)]);
  await using checkpoint = isBetter ? await openBest(finish, best) : null;
  const restoresBest = (await broadcastScalar(group, 'best', checkpoint === null ? 0 : 1)) === 1;
  if (restoresBest) {
    finish.onRestore();
    await restoreAll(trainer, group, checkpoint);
    await writeModel(finish);
  }
  return restoresBest || validation !== null ? await evaluateTest(finish) : last;
}

/** Restores and evaluates the pretrained weights. If their file is unreadable, it warns and returns null. */
async function evaluatePretrained(finish: FinishContext): Promise<HeldOutScores | null> {
  const { trainer, data, group, link, recipe, evaluate, log } = finish;
  link.setPhase(trainer.step, 'evaluation');
  finish.onRestore();
  trainer.startOver();
  const load = (): Promise<boolean> =>
    putInitialWeights(trainer, recipe, () => undefined).then(
      () => true,
      ({ message }: Error) => {
        log('warn', `the trained model is kept without a comparison with the pretrained one: ${message}`);
        return false;
      },
    );
  if ((await broadcastScalar(group, 'initial weights', Number(group.rank === 0 && (await load())))) === 0) return null;
  await copyState(trainer, group, 0);
  return await evaluate(data.test, { isBaseline: true });
}

/** Says whether the test images also served to select the model, which makes their metrics a little optimistic. */
function selectionOf({ data, progress, recipe }: FinishContext, hasPretrained: boolean): string | null {
  const metric = { recallAt1: 'Recall@1', map: 'mAP', mapAtR: 'mAP@R' }[metricOf(recipe.validation)];
  const hasBest = recipe.validation.bestCheckpoint && progress.best !== null;
  if (hasBest && data.validation === null) {
    return `These images also picked the best checkpoint, by ${metric}, so the metrics are slightly optimistic`;
  }
  if (!hasPretrained) return null;
  const others = hasBest ? '; other classes picked the best checkpoint' : '';
  return `These images decided only between the trained and the pretrained model${others}`;
}

/** While the model cannot be written, for example on a full disk, the weights stay in memory and the write is retried. */
async function writeModel(finish: FinishContext): Promise<string> {
  const { trainer, group, runFolder, signal } = finish;
  let model = join(runFolder.path, 'model.safetensors');
  const write = (path: string): Promise<void> => saveModel(trainer, group, path);
  for (let retryMs = FIRST_RETRY_MS; ; retryMs = Math.min(LONGEST_RETRY_MS, 2 * retryMs)) {
    const saving: Promise<unknown> =
      group.rank === 0
        ? runFolder.saveFile('model.safetensors', write, signal).then((saved) => (model = saved))
        : write(model);
    const failure = await saving.then(() => null, catchWriteError);
    if (failure !== null) await waitForRetry(finish, failure, retryMs);
    if ((await broadcastScalar(group, 'model', failure === null ? 1 : 0)) === 1) return model;
  }
}

/** Returns a write error, which a retry may cure, and rethrows any other error. */
function catchWriteError(error: unknown): CheckpointWriteError {
  if (error instanceof CheckpointWriteError) return error;
  throw error;
}

/** Waits for the next attempt, and throws `failure` if the run is asked to stop meanwhile. */
async function waitForRetry(
  { link, trainer, log, signal }: FinishContext,
  failure: CheckpointWriteError,
  retryMs: number,
): Promise<void> {
  const { step } = trainer;
  link.setPhase(step, 'waiting until the model can be written');
  const retryNote = `The weights stay in memory, and the write is retried in ${retryMs / 1000} s`;
  if (!link.stopRequested)
    log('warn', `${failure.message}. ${retryNote}. If you stop the run before it succeeds, they are lost.`);
  for (let waitedMs = 0; waitedMs < retryMs; waitedMs += STOP_POLL_MS) {
    if (link.stopRequested) {
      const loss = 'the steps after the last checkpoint are lost';
      log('warn', `the run stopped without saving the model of step ${step}, so ${loss}`);
      throw failure;
    }
    await sleep(STOP_POLL_MS, undefined, { signal });
  }
}

/**
 * Opens the checkpoint of the best validation, or warns and returns null. It may be corrupt, never written, or deleted
 * with the folder of the run that this one resumed.
 */
async function openBest(
  { runFolder, signal, log }: FinishContext,
  { step }: NonNullable<Progress['best']>,
): Promise<LocalCheckpoint | null> {
  try {
    return await runFolder.openCheckpoint(step, { signal });
  } catch (error) {
    signal.throwIfAborted();
    log('warn', `the saved model is from the last step, not from the best validation: ${(error as Error).message}`);
    return null;
  }
}
