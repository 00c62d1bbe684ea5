import type { LoopExit } from './decide-saving.ts';
import { decideStep } from './decide-step.ts';
import { ReadsFailed } from './failed-reads.ts';
import { Steps } from './steps.ts';
import type { TrainingLoop } from './training-loop.ts';

/**
 * Trains until the run is complete or stopped, or until a worker joins or leaves. Every rank runs this loop, and all take
 * the same branches, because their requests are all-reduced with the gradients and validation scores are broadcast.
 *
 * @throws ReadsFailed on all ranks, after a checkpoint, if one of them has given up on its disk
 */
export async function train(loop: TrainingLoop): Promise<LoopExit> {
  const steps = new Steps(loop);
  try {
    // A change of workers or a stop may have interrupted the last step's validation or checkpoint.
    let exit = await loop.saving.run('start');
    while (exit === null) {
      const batch = await steps.loadBatch();
      const gradients = await steps.computeAndAllReduce(batch);

      const { action, save, stop, regroup } = decideStep(gradients.facts);
      if (action === 'apply') await steps.apply(gradients);
      else await steps.discard(gradients, action);

      exit = await loop.saving.run({ save, stop, regroup });
    }
    // Leaving closes the process group. Without a barrier, a peer that still receives gradients would lose this step.
    if (exit === 'drained') await loop.barrier();
    return exit;
  } catch (error) {
    if (error instanceof ReadsFailed) await saveAfterFailedReads(loop, error);
    throw error;
  }
}

async function saveAfterFailedReads({ saving, barrier }: TrainingLoop, { fault }: ReadsFailed): Promise<void> {
  try {
    // No later generation could make up for this checkpoint, so it does not give way to a leaver.
    if ((await saving.run('failed reads')) === 'drained') await saving.run({ stop: true, save: false, regroup: false });
    await barrier();
  } catch (failure) {
    // The disk's fault is the error to report, also if it makes the checkpoint fail.
    if (fault === null) throw failure;
  }
}
