import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MODEL_WAIT_PHASE } from '@circlet/checkpoint/internal';
import { backOffMs } from '@circlet/common/internal/waiting';
import { CheckpointWriteError, saveModel } from '@circlet/training';
import { broadcastFlag } from './broadcast-scalar.ts';
import type { EvaluationContext } from './evaluation.ts';

export const MODEL_FILE = 'model.safetensors';

/** A failed write of the model is retried after this delay, which doubles each time. */
const FIRST_RETRY_MS = 1_000;
const LONGEST_RETRY_MS = 60_000;
/** While it waits to retry, the worker checks for a stop request at this interval. */
const STOP_POLL_MS = 200;

/**
 * Writes the trainer's model into the run's folder, and returns its path. Every rank must call it. While the model
 * cannot be written, as on a full disk without an old checkpoint to remove, the weights stay in memory and the write is retried.
 *
 * @throws CheckpointWriteError on rank 0, if the run is stopped before the model could be written.
 */
export async function writeModel(context: EvaluationContext): Promise<string> {
  const { trainer, group, runFolder, signal, onProgress } = context;
  let modelPath = join(runFolder.path, MODEL_FILE);
  const write = (path: string): Promise<void> => saveModel(trainer, group, path, () => onProgress(0));
  for (let numRetries = 0; ; numRetries++) {
    // Only rank 0 writes a file. On the other ranks, `write` sends their rows of a sharded head.
    // Rank 0 takes the final path from `saveFile`, because the run's folder may be on another host.
    const saving: Promise<unknown> =
      group.rank === 0
        ? runFolder.saveFile(MODEL_FILE, write, signal).then((path) => (modelPath = path))
        : write(modelPath);
    const failure = await saving.then(() => null, catchWriteError);
    if (failure !== null) await waitForRetry(context, failure, backOffMs(numRetries, FIRST_RETRY_MS, LONGEST_RETRY_MS));
    // The other ranks wait here while rank 0 backs off. Its flag then makes all of them return or retry together.
    if (await broadcastFlag(group, 'model', failure === null)) return modelPath;
  }
}

/** Returns a write error, which a retry may cure, and rethrows any other error. */
function catchWriteError(error: unknown): CheckpointWriteError {
  if (error instanceof CheckpointWriteError) return error;
  throw error;
}

/** Waits for the next attempt, and throws `failure` if the run is asked to stop meanwhile. */
async function waitForRetry(
  { link, trainer, log, onProgress, signal }: EvaluationContext,
  failure: CheckpointWriteError,
  retryMs: number,
): Promise<void> {
  const { step } = trainer;
  link.setPhase(step, MODEL_WAIT_PHASE);
  const retryNote = `The weights stay in memory, and the write is retried in ${retryMs / 1000} s`;
  if (!link.stopRequested)
    log('warn', `${failure.message}. ${retryNote}. If you stop the run before it succeeds, they are lost.`);
  for (let waitedMs = 0; waitedMs < retryMs; waitedMs += STOP_POLL_MS) {
    if (link.stopRequested) {
      const consequence = 'the steps after the last checkpoint are lost';
      log('warn', `the run stopped without saving the model of step ${step}, so ${consequence}`);
      throw failure;
    }
    // Reporting progress keeps the coordinator from restarting this worker as hung, which would lose the weights.
    onProgress(0);
    await sleep(STOP_POLL_MS, undefined, { signal });
  }
}
