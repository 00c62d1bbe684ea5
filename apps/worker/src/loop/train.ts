import { decideStep } from './decide-step.ts';
import { ReadsFailed } from './failed-reads.ts';
import { Steps } from './steps.ts';
import type { LoopExit, TrainingLoop } from './training-loop.ts';
import { saveAfterFailedReads, validateAndSave } from './validate-and-save.ts';

/**
 * Trains until the run is complete or stopped, or until a worker joins or leaves. Every rank runs this loop, and all take
 * the same branches, because their requests are all-reduced with the gradients and validation scores are broadcast.
 *
 * @throws ReadsFailed on all ranks, after a checkpoint, if one of them has given up on its disk
 */
export async function train(loop: TrainingLoop): Promise<LoopExit> {
  const steps = new Steps(loop);
  try {
    // A change of workers may have interrupted the last step's validation or checkpoint.
    const stop = loop.onlySaves === true && loop.trainer.step > 0 && loop.trainer.step < loop.data.totalSteps;
    const owed = (await loop.checkpoints.isOwed()) ? 'asked' : null;
    let exit = await validateAndSave(loop, { stop, save: loop.mayLackMemory === true ? 'precaution' : owed });
    while (exit === null) {
      const batch = await steps.loadBatch();
      const gradients = await steps.computeAndAllReduce(batch);

      const { action, save, stop, regroup } = decideStep(gradients.facts);
      if (action === 'apply') await steps.apply(gradients);
      else await steps.discard(gradients, action);

      exit = await validateAndSave(loop, { save: save ? 'asked' : null, stop, regroup });
    }
    // Leaving closes the process group. Without a barrier, a peer that still receives gradients would lose this step.
    if (exit === 'drained') await loop.barrier();
    return exit;
  } catch (error) {
    if (error instanceof ReadsFailed) await saveAfterFailedReads(loop, error);
    throw error;
  }
}
