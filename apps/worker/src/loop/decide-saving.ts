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

/** What the ranks have to do first. */
type State = 'stopping' | 'leaving' | 'validating' | 'completing' | 'admitting' | 'at risk' | 'training';

/** This step's checkpoint is under way, or else is wanted for the strongest of four reasons, or is not needed. */
type Checkpoint = 'written' | 'begun' | 'awaited' | 'required' | 'due' | 'owed' | 'unneeded';

/** Tells whether the ranks can train on without asking rank 0, as they can after most steps. */
export function hasNothingToDecide(facts: SharedFacts): boolean {
  const hasOtherWork = facts.isValidationDue || facts.isDone || facts.newcomer !== null;
  return !hasOtherWork && needOf(facts) === 'unneeded';
}

/** Decides what the ranks do between two steps. The files in test/scenarios specify it. */
export function decideSaving(facts: SharedFacts, writer: WriterFacts): SavingAction {
  if (writer.isLost && !writer.hasJustBegun) return 'owe';
  const checkpoint = checkpointOf(facts, writer);
  switch (stateOf(facts, writer, checkpoint)) {
    case 'stopping':
      if (checkpoint === 'written') return isComplete(facts) ? 'complete' : 'stopped';
      if (delaysStop(writer, checkpoint)) return 'drop';
      return saveAndWait(writer, checkpoint, isComplete(facts) ? 'save last' : 'save for stop');
    case 'leaving':
      if (checkpoint === 'written' && isComplete(facts)) return 'complete';
      // The rows of a small head arrive in a moment, which a leaver can spare.
      return writer.stage === 'fetching' && !writer.hasWaited ? 'wait' : drain(checkpoint);
    case 'validating':
      return 'validate';
    case 'completing':
      return checkpoint === 'written' ? 'complete' : saveAndWait(writer, checkpoint, 'save last');
    case 'admitting':
      return drain(checkpoint);
    case 'at risk':
      return checkpoint === 'written' ? 'train' : saveAndWait(writer, checkpoint, 'save');
    case 'training':
      return saveAndTrain(writer, checkpoint);
  }
}

/** This is the one order of precedence among the states. */
function stateOf(facts: SharedFacts, writer: WriterFacts, checkpoint: Checkpoint): State {
  if (facts.hasAgreedToStop || writer.hasHeardStop) return 'stopping';
  if (writer.hasLeaver) return 'leaving';
  if (facts.isValidationDue && !facts.cannotRead) return 'validating';
  if (isComplete(facts)) return 'completing';
  if (isNewcomersTurn(facts, writer, checkpoint)) return 'admitting';
  if (facts.mayLackMemory || facts.cannotRead) return 'at risk';
  return 'training';
}

function checkpointOf(facts: SharedFacts, writer: WriterFacts): Checkpoint {
  if (writer.hasJustBegun || (facts.hasCheckpoint && !writer.failure))
    return writer.stage === 'idle' ? 'written' : 'begun';
  if (writer.hasHeardStop) return 'awaited';
  const need = needOf(facts);
  if (need !== 'due' || !writer.isRecent) return need;
  return facts.isCheckpointOwed ? 'owed' : 'unneeded';
}

function needOf(facts: SharedFacts): Checkpoint {
  if (isComplete(facts) || facts.hasAgreedToStop || facts.mayLackMemory || facts.cannotRead) return 'awaited';
  if (facts.isCheckpointRequired) return 'required';
  if (facts.isCheckpointDue) return 'due';
  return facts.isCheckpointOwed ? 'owed' : 'unneeded';
}

function isComplete(facts: SharedFacts): boolean {
  return facts.isDone && !facts.isValidationDue && !facts.hasAgreedToStop;
}

function isWanted(checkpoint: Checkpoint): boolean {
  return checkpoint !== 'written' && checkpoint !== 'begun' && checkpoint !== 'unneeded';
}

/** A newcomer waits for one checkpoint and its rows, while training goes on. So neither can starve the other. */
function isNewcomersTurn(facts: SharedFacts, writer: WriterFacts, checkpoint: Checkpoint): boolean {
  if (facts.newcomer === null || facts.isCheckpointOwed || writer.stage === 'fetching') return false;
  return facts.newcomer === 'waited' || !isWanted(checkpoint);
}

/** A stop may have time for only one checkpoint, so it finishes an earlier one only if that is more than half done. */
function delaysStop({ stage, hasWaited, mayBePastHalf }: WriterFacts, checkpoint: Checkpoint): boolean {
  const isInTheWay = stage === 'former' || (stage === 'fetching' && checkpoint !== 'begun');
  return isInTheWay && hasWaited === true && !mayBePastHalf;
}

function drain(checkpoint: Checkpoint): SavingAction {
  return isWanted(checkpoint) ? 'give way' : 'drained';
}

/** The upload of the previous checkpoint could outlast a notice, so it is not waited for. */
function saveAndWait({ stage }: WriterFacts, checkpoint: Checkpoint, save: SaveAction): SavingAction {
  return checkpoint !== 'begun' && (stage === 'idle' || stage === 'uploading') ? save : 'wait';
}

function saveAndTrain({ stage, isBackingOff, hasWaited }: WriterFacts, checkpoint: Checkpoint): SavingAction {
  if (!isWanted(checkpoint)) return 'train';
  if (checkpoint === 'required') return stage === 'idle' ? 'save' : 'wait';
  if (stage === 'idle') return isBackingOff ? 'train' : 'save';
  // A checkpoint that is only owed begins after a later step.
  if (checkpoint === 'owed') return 'train';
  return hasWaited ? 'skip' : 'wait';
}
