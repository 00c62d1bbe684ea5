/** What all ranks know between two steps. */
export interface SharedFacts {
  readonly isValidationDue: boolean;
  /** Whether this was the last step, or early stopping has run out of patience. */
  readonly isDone: boolean;
  /** Whether a checkpoint of this step was begun or restored. */
  readonly hasCheckpoint: boolean;
  /** One that is only due may be skipped. One that is required is the best one, a permanent one, or was asked for. */
  readonly isCheckpointDue: boolean;
  readonly isCheckpointRequired: boolean;
  /** Whether one has given way or was lost, and no later one has begun. */
  readonly isCheckpointOwed: boolean;
  /** In these two cases a rank may be about to fail with its weights, so the ranks wait until those are saved. */
  readonly mayLackMemory: boolean;
  readonly cannotRead: boolean;
  readonly hasAgreedToStop: boolean;
  /** A newcomer has `waited` if the ranks have trained a step since it came. */
  readonly newcomer: 'new' | 'waited' | null;
}

/** What only rank 0 knows, above all of the latest checkpoint. */
export interface WriterFacts {
  /** It is `fetching` a sharded head's rows, `writing`, and then `uploading` to S3, or a `former` rank 0 is finishing it. */
  readonly stage: 'fetching' | 'writing' | 'uploading' | 'former' | 'idle';
  /** Whether it has most of its rows. That of a former rank 0 counts until rank 0 has waited half the usual time. */
  readonly mayBePastHalf?: boolean;
  /** Whether it has given way, or has gone with a worker or a connection. A `failure` of the disk is no loss. */
  readonly isLost?: boolean;
  readonly failure?: Error | undefined;
  /** Whether it has begun since the last step. It is then not attempted again, whatever becomes of it. */
  readonly hasJustBegun?: boolean;
  /** Whether a write has failed a short while ago. */
  readonly isBackingOff?: boolean;
  /** Whether rank 0 has waited a moment for it. */
  readonly hasWaited?: boolean;
  /** Whether it is so young that one which is only due is not worth its cost. */
  readonly isRecent?: boolean;
  readonly hasHeardStop?: boolean;
  readonly hasLeaver?: boolean;
}

/** The reason why the training loop returns. */
export type LoopExit =
  /** All steps were trained. */
  | 'complete'
  /** The user or the scheduler stopped the run. */
  | 'stopped'
  /** A worker joins or leaves, and the next process group continues from this step. */
  | 'drained';

export type SaveAction = 'save' | 'save last' | 'save for stop';

/** After these actions the ranks decide again. To `drop` the latest checkpoint loses it, and they then `owe` one. */
type Preparation = 'validate' | SaveAction | 'wait' | 'drop' | 'owe';

/** To `skip` is to train on with a warning, and to `give way` is to drain with this step's checkpoint owed. */
export type SavingAction = Preparation | 'train' | 'skip' | 'give way' | LoopExit;

/**
 * Decides what the ranks do between two steps. Work has one order of precedence: a leaver or a stop, a checkpoint, a
 * validation, and a newcomer. The files in test/scenarios specify it.
 */
export function decideSaving(facts: SharedFacts, writer: WriterFacts): SavingAction {
  const { isValidationDue, isCheckpointRequired, isCheckpointOwed, cannotRead, newcomer } = facts;
  const { stage, hasJustBegun, hasWaited, hasLeaver } = writer;
  const isCheckpointDue = facts.isCheckpointDue && !writer.isRecent;
  const isStopping = facts.hasAgreedToStop || writer.hasHeardStop;
  if (writer.isLost && !hasJustBegun) return 'owe';
  if (isValidationDue && !isStopping && !hasLeaver && !cannotRead) return 'validate';

  const isComplete = facts.isDone && !isValidationDue && !facts.hasAgreedToStop;
  const isLast = isComplete || isStopping;
  const isAwaited = isLast || facts.mayLackMemory || cannotRead;
  const isBegun = hasJustBegun || (facts.hasCheckpoint && !writer.failure);
  const isWritten = isBegun && stage === 'idle';
  const isWanted = !isBegun && (isAwaited || isCheckpointRequired || isCheckpointDue || isCheckpointOwed);
  if (isLast && isWritten) return isComplete ? 'complete' : 'stopped';

  // A stop may have time for only one checkpoint, so it finishes one that is more than half done.
  const isInTheWay = stage === 'former' || (stage === 'fetching' && !isBegun);
  if (isStopping && hasWaited && isInTheWay && !writer.mayBePastHalf) return 'drop';
  const mustGiveWay = hasLeaver && !isStopping;
  // The rows of a small head arrive in a moment, which a leaver can spare.
  if (mustGiveWay && stage === 'fetching' && !hasWaited) return 'wait';
  // A newcomer waits for one checkpoint and its rows, while training goes on. So neither can starve the other.
  const isNewcomersTurn = newcomer === 'waited' || (newcomer === 'new' && !isWanted);
  const admitsNewcomer = isNewcomersTurn && !isLast && !isCheckpointOwed && stage !== 'fetching';
  if (mustGiveWay || admitsNewcomer) return isWanted ? 'give way' : 'drained';

  if (isAwaited && !isWritten) {
    // The upload of the previous checkpoint could outlast a notice, so it is not waited for.
    if (isBegun || (stage !== 'idle' && stage !== 'uploading')) return 'wait';
    if (!isLast) return 'save';
    return isComplete ? 'save last' : 'save for stop';
  }
  if (!isWanted) return 'train';
  if (isCheckpointRequired) return stage === 'idle' ? 'save' : 'wait';
  if (stage === 'idle') return writer.isBackingOff ? 'train' : 'save';
  // A checkpoint that is only owed begins after a later step.
  if (!isCheckpointDue) return 'train';
  return hasWaited ? 'skip' : 'wait';
}
