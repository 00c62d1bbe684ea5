import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LocalCheckpoint, RunFolder } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import type { RetrievalScores } from '@circlet/evaluation';
import type { TrainingData } from '@circlet/inference';
import { CheckpointWriteError, saveModel, type Trainer } from '@circlet/training';
import { restoreAll, type TellOfRestoring } from '../checkpoint/restore.ts';
import type { ControlLink } from '../control/control-link.ts';
import { evaluateRawPixels, scoresMessage, skipEvaluation } from './evaluation.ts';
import { ofRankZero } from './from-rank-zero.ts';
import type { Progress } from './progress.ts';

export interface Finish {
  readonly trainer: Trainer;
  readonly data: TrainingData;
  readonly group: Group;
  readonly link: ControlLink;
  readonly progress: Progress;
  /** Scores the weights as they are: on rank 0, null elsewhere and where nothing is unseen. */
  readonly evaluate: () => Promise<RetrievalScores | null>;
  readonly runFolder: RunFolder;
  /** False when training was stopped: then only the weights are kept. */
  readonly complete: boolean;
  /** Whether the best validated weights are preferred to the last ones. */
  readonly keepsBest: boolean;
  readonly tell: TellOfRestoring;
  /** Told before the weights of the best validation are taken instead: training cannot go on with those. */
  readonly onGoingBack: () => void;
  /** Aborted when the generation is abandoned. */
  readonly signal: AbortSignal;
}

/** Until a model that could not be written is tried again; doubled each time. */
const FIRST_RETRY_MS = 1_000;
const LONGEST_RETRY_MS = 60_000;
/** How soon a wish to stop is seen meanwhile. */
const LOOK_MS = 200;

/**
 * Writes the model, then evaluates it on the held-out classes beside a raw-pixel baseline. The model is written first, so that
 * no failure of the evaluation can cost it. It is replaced by the weights of the best validation if those score higher.
 *
 * @returns the model's path, which rank 0 has written
 * @throws CheckpointWriteError on rank 0, when somebody stops the run before it could
 */
export async function finishTraining(finish: Finish): Promise<string> {
  const { trainer, data, group, link, progress, evaluate } = finish;
  const model = await writeModel(finish);
  const { unseen } = data.split;
  if (!finish.complete || unseen === null) return model;
  link.setPhase(trainer.step, 'evaluation');
  let scores = await evaluate();
  const { best } = progress;
  const isBetter = scores !== null && best !== null && best.score > Math.fround(scores.recallAt1);
  await using checkpoint = finish.keepsBest && isBetter ? await openBest(finish, best) : null;
  if ((await ofRankZero(group, 'best', checkpoint === null ? 0 : 1)) === 1) {
    finish.onGoingBack();
    await restoreAll(trainer, group, checkpoint);
    await writeModel(finish);
    link.setPhase(trainer.step, 'evaluation');
    scores = await evaluate();
  }
  if (scores === null) return model;
  link.send('evaluation', scoresMessage('unseen', trainer.step, scores, data.split));
  const raw = await evaluateRawPixels(data, unseen).catch(
    skipEvaluation((error) => finish.tell('warn', `the raw-pixel baseline was skipped: ${error.message}`)),
  );
  if (raw !== null) link.send('evaluation', scoresMessage('raw-pixels', trainer.step, raw, data.split));
  return model;
}

/** While the model cannot be written, for example on a full disk, the weights stay in memory and the write is retried. */
async function writeModel(finish: Finish): Promise<string> {
  const { trainer, group, runFolder, signal } = finish;
  let model = join(runFolder.path, 'model.safetensors');
  const write = (path: string): Promise<void> => saveModel(trainer, group, path);
  for (let retryMs = FIRST_RETRY_MS; ; retryMs = Math.min(LONGEST_RETRY_MS, 2 * retryMs)) {
    const saving: Promise<unknown> =
      group.rank === 0
        ? runFolder.saveFile('model.safetensors', write, signal).then((saved) => (model = saved))
        : write(model);
    const failure = await saving.then(() => null, unlessOfDisk);
    if (failure !== null) await untilRetried(finish, failure, retryMs);
    if ((await ofRankZero(group, 'model', failure === null ? 1 : 0)) === 1) return model;
  }
}

/** @throws what no waiting helps against */
function unlessOfDisk(error: unknown): CheckpointWriteError {
  if (error instanceof CheckpointWriteError) return error;
  throw error;
}

/** @throws the failure, when somebody wants the run to stop */
async function untilRetried(
  { link, trainer, tell, signal }: Finish,
  failure: CheckpointWriteError,
  retryMs: number,
): Promise<void> {
  const { step } = trainer;
  link.setPhase(step, 'waiting until the model can be written');
  const hasTime = `the weights stay in memory, and it is tried again in ${retryMs / 1000} s`;
  if (!link.stopRequested) tell('warn', `${failure.message}; ${hasTime}: a run that is stopped before loses them`);
  for (let waitedMs = 0; waitedMs < retryMs; waitedMs += LOOK_MS) {
    if (link.stopRequested) {
      tell('warn', `stopped without a model of step ${step}: what was trained after the last checkpoint is lost`);
      throw failure;
    }
    await sleep(LOOK_MS, undefined, { signal });
  }
}

/** Its checkpoint may lie in the folder of the run before a resume, and be gone; it may have failed to be written; or be damaged. */
async function openBest(
  { runFolder, signal, tell }: Finish,
  { step }: NonNullable<Progress['best']>,
): Promise<LocalCheckpoint | null> {
  try {
    return await runFolder.openCheckpoint(step, { signal });
  } catch (error) {
    signal.throwIfAborted();
    tell('warn', `the model is that of the last step, not of the best validation: ${(error as Error).message}`);
    return null;
  }
}
