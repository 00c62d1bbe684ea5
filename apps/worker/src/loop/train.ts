import type { TrainingData } from '@circlet/inference';
import type { StepBallot, Trainer, Vote } from '@circlet/training';
import type { Checkpoints } from '../checkpoint/checkpoints.ts';
import type { ReplicaCheck } from '../elastic/replica-check.ts';
import { NotFiniteError, ReplicasUnsteadyError } from '../errors.ts';
import type { Phases } from './phases.ts';
import type { Progress } from './progress.ts';
import type { RefusedBatch, StepFacts } from './step-facts.ts';
import { unlessEnded } from './unless-ended.ts';
import type { Validation } from './validation.ts';

export interface TrainingLoop {
  readonly trainer: Trainer;
  readonly data: TrainingData;
  readonly progress: Progress;
  readonly phases: Phases;
  readonly nextBallot: () => Promise<StepBallot>;
  /** Resolves when all ranks have called it. */
  readonly meet: () => Promise<void>;
  readonly validation: Validation;
  readonly checkpoints: Checkpoints;
  readonly replicas: ReplicaCheck;
  /** Whenever the gradients of a step have begun. */
  readonly meanwhile: () => void;
  readonly ended: AbortSignal;
  /** All save after this step because somebody asked for it. */
  readonly onSaveVoted: () => void;
  /** This rank has its images of a batch. From here on the step may count, whatever becomes of the rank. */
  readonly onLoaded: () => void;
  /** One applied step. */
  readonly onStep: (step: StepFacts) => void;
  readonly onRefused: (refused: RefusedBatch) => void;
  /** Batches refused in a row before the run ends. */
  readonly maxRefused: number;
  /** Resolves when all that was said of refused batches is on the disk, with the file that has it. */
  readonly evidence: () => Promise<string>;
}

/** Votes in a row at which replicas differed that are equal when all of them is compared. */
const MAX_DIFFERED = 5;

/** How training ends, in this generation or for good. */
export type Ending =
  /** All steps were trained. */
  | 'complete'
  /** Somebody asked to stop. */
  | 'stopped'
  /** The generation ends: the next one goes on from here. */
  | 'drained';

/**
 * The loop: data → gradients and vote → apply. Every rank decides the same, because votes are summed over all ranks and
 * validation scores are shared. What is due after the last step of another generation is done first.
 */
export async function train(loop: TrainingLoop): Promise<Ending> {
  const { trainer, data, progress, phases, nextBallot, checkpoints, replicas, ended } = loop;
  let differedInRow = 0;
  let vote: Pick<Vote, 'stop' | 'regroup'> = { stop: false, regroup: false };
  let wantsSave = false;
  for (;;) {
    const isDone = await followUp(loop, { stop: vote.stop, save: wantsSave });
    if (isDone) return 'complete';
    if (vote.stop) return 'stopped';
    if (vote.regroup) {
      // Who leaves ends the group: a rank whose last bucket is still on its way would be left a step behind.
      await loop.meet();
      return 'drained';
    }
    const { step } = trainer;
    const batch = progress.position;
    const shards = await phases.run('waiting for data', step, () => unlessEnded(data.batches(batch), ended));
    loop.onLoaded();
    const { pending, decided } = await phases.run('gradients', step, async () => {
      const ballot = await nextBallot();
      const computing = trainer.gradients(shards, ended, ballot);
      loop.meanwhile();
      return { pending: await computing, decided: ballot.outcome() };
    });
    if (decided.differ) {
      trainer.discard(pending);
      if (++differedInRow >= MAX_DIFFERED) throw new ReplicasUnsteadyError(step, differedInRow);
      await phases.run('replica audit', step, () => replicas.settle());
      // Once more, the same batch: what was discarded came from unequal weights.
      continue;
    }
    differedInRow = 0;
    vote = decided;
    progress.position++;
    if (!pending.finite) {
      trainer.discard(pending);
      loop.onRefused({ step, batch, pending, shards });
      if (++progress.refusedInRow >= loop.maxRefused) {
        await checkpoints.finish();
        throw new NotFiniteError(step, progress.refusedInRow, await loop.evidence());
      }
      // The same batch would give the same again: the next one is tried.
      continue;
    }
    progress.refusedInRow = 0;
    await phases.run('apply', step, () => trainer.apply(pending));
    wantsSave = decided.save;
    if (wantsSave) loop.onSaveVoted();
    loop.onStep({ step, batch, pending, seconds: phases.take() });
  }
}

/** Validation and checkpoint, where they are due after the steps so far. @returns whether training is done */
async function followUp(
  { trainer, data, progress, phases, validation, checkpoints, replicas }: TrainingLoop,
  { stop, save }: { readonly stop: boolean; readonly save: boolean },
): Promise<boolean> {
  const { step } = trainer;
  const isNew = progress.followed < step;
  if (isNew && validation.isDue(step) && progress.validated < step) {
    await phases.run('validation', step - 1, () => validation.run());
    progress.validated = step;
  }
  const isDone = validation.hasStalled || step === data.totalSteps;
  const isBest = validation.isBestAt(step);
  if (stop || (isNew && (isDone || isBest || save || checkpoints.isDue(step)))) {
    // No replica that differs from the others is written to the disk.
    await phases.run('replica audit', step - 1, () => replicas.settle());
    const occasion = isDone ? 'complete' : stop ? 'stopped' : isBest ? 'best' : save ? 'asked' : 'due';
    await phases.run('checkpoint', step - 1, () => checkpoints.save(occasion));
  }
  progress.followed = step;
  return isDone;
}
