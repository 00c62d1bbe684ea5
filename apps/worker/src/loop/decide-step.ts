import type { StepDecisions } from '@circlet/training';

/** What the ranks know after a step's all-reduce. It is the same on all of them. */
export interface StepFacts {
  /** Whether any rank has asked to stop, save or regroup, and whether the hashes of their weights differ. */
  readonly agreed: Pick<StepDecisions, 'stop' | 'save' | 'regroup' | 'differ'>;
  /** Whether a request to stop has kept a rank from loading its batch. */
  readonly isIncomplete: boolean;
  /** Whether the loss and the gradients are finite. */
  readonly isFinite: boolean;
}

export interface StepVerdict {
  /**
   * Only `apply` changes the weights. `skip` goes on to the next batch, `repeat` repairs the ranks' weights and computes
   * the batch again, and `postpone` leaves the batch to the resumed run.
   */
  readonly action: 'apply' | 'skip' | 'repeat' | 'postpone';
  /** Whether the ranks then save a checkpoint that is not due. A run that stops always saves one. */
  readonly save: boolean;
  /** Whether they then stop the run. */
  readonly stop: boolean;
  /** Whether they otherwise leave their process group, so that a worker can join or leave. */
  readonly regroup: boolean;
}

/** Decides what becomes of a step's gradients, and what follows. A rank repeats its request until it is met. */
export function decideStep({ agreed, isIncomplete, isFinite }: StepFacts): StepVerdict {
  const { stop, save, regroup, differ } = agreed;
  if (isIncomplete) return { action: 'postpone', save: false, stop: true, regroup: false };
  if (differ) return { action: 'repeat', save: false, stop: false, regroup: false };
  if (!isFinite) return { action: 'skip', save: false, stop, regroup };
  return { action: 'apply', save, stop, regroup };
}
