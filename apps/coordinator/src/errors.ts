import { CircletError, commandLine, EXIT } from '@circlet/common';
import { isPassingFault } from '@circlet/common/internal';

/** Training ended before it was complete. The message names the cause and says how to resume. */
export class RunFailedError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_RUN_FAILED';
}

/** The processes that a launcher such as Slurm started for a multi-node job have not found each other in time. */
export class RendezvousError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_RENDEZVOUS';
}

/** A node of a multi-node job has a fault, such as a broken GPU or a full disk, so retrying the job may help. */
export class NodeFaultError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_NODE_FAULT';
}

/** The state that a coordinator saved for its successor was written by another release of Circlet. */
export class StateVersionError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_STATE_VERSION';

  constructor(path: string, supported: string, found: string) {
    super(
      `${path} was written by ${found}, but this is ${supported}. ` +
        'Take the run over with the release that started it, or resume from its last checkpoint with --resume.',
    );
  }
}

/** The failover state or its keys are missing or corrupt. */
export class StateDamagedError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_STATE_DAMAGED';

  constructor(path: string, problem: string) {
    super(
      `${path} is damaged: ${problem}. The run cannot be taken over. Resume from its last checkpoint with --resume.`,
    );
  }
}

/** Another coordinator has taken over the run, so this one exits without changing anything. */
export class SupersededError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_SUPERSEDED';

  constructor(successor: string) {
    super(`${successor} has taken over this run, so this coordinator exits and changes nothing`);
  }
}

/** `circlet train` cannot split the data so that the training and held-out sets have positive and negative pairs. */
export class NothingToLearnError extends CircletError {
  readonly code = 'CIRCLET_DATA_TOO_FEW_CLASSES';

  constructor(name: string, numPaired: number) {
    super(
      `${name} has ${numPaired} class${numPaired === 1 ? '' : 'es'} with more than one image, which is too little to train and evaluate a model. Give at least 2 classes 4 images each, or 4 classes 2 images each. ${commandLine('inspect')} shows how the labels were read.`,
    );
  }
}

/** The process of a loaded model has ended during a call, and so has the one that repeated the call. */
export class ModelCrashedError extends CircletError {
  readonly code = 'CIRCLET_MODEL_CRASHED';

  constructor(how: string) {
    super(`The model's process ${how}`);
  }
}

/** After a crash, the files of a loaded model hold another model. */
export class ModelChangedError extends CircletError {
  readonly code = 'CIRCLET_MODEL_CHANGED';

  constructor(source: string) {
    super(
      `The model's process has ended, and ${source} now holds another model, whose embeddings do not compare with the earlier ones. Restore the files, or call loadModel again to use the new model.`,
    );
  }
}

/** A loaded model is used after `close`. */
export class ModelClosedError extends CircletError {
  readonly code = 'CIRCLET_MODEL_CLOSED';

  constructor() {
    super('The model is closed. Close it after its last use, or call loadModel again.');
  }
}

/** Matches the codes of faults that may last on one node, but that another node need not have. */
const NODE_FAULTS =
  /^CIRCLET_(TENSORFLOW_(DEVICE|INSTALL|LOAD|MISSING)|WORKER_(GPU_UNUSABLE|OTHER_ARITHMETIC)|COORDINATOR_(PORT_IN_USE|PLANS_DIFFER)|CHECKPOINT_WRITE|DATA_(CACHE|DECODER_START)|HUB_CACHE|STORAGE_LOCAL_DISK)$/;

/** Tells whether an error, or one of its causes, is a fault of the machine. A launcher's job is retried after one. */
export function isNodeFault(error: unknown): boolean {
  const { code, cause } = (error ?? {}) as { code?: unknown; cause?: unknown };
  return NODE_FAULTS.test(String(code)) || isPassingFault(error) || (cause !== undefined && isNodeFault(cause));
}

/** Returns the exit code for an error: USAGE if the same command can never work, and otherwise FAILURE. */
export function exitCodeOf(error: unknown): number {
  const { code, fault } = error as { code?: unknown; fault?: unknown };
  // An alternative that ends in `_` matches a whole family of codes, and one that ends in `$` matches exact codes.
  const isUserError =
    typeof code === 'string' &&
    /^CIRCLET_(RECIPE_|PLUGIN_|DATA_|BACKBONE_|CHECKPOINT_|WEIGHTS_|EMBEDDER_|PREDICTION_|SECURITY_|STORAGE_|INDEX_(INPUT|MODEL|FORMAT|IMAGES)$|HUB_(CACHE|NOT_FOUND|OFFLINE)$|TENSORFLOW_TRACE_|TENSORFLOW_DEVICE$|NEEDS_NODE$|COORDINATOR_(USAGE|PORT_IN_USE|LEDGER_VERSION|STATE_VERSION|STATE_DAMAGED)$)/.test(
      code,
    );
  return isUserError && fault !== 'driver' && !isPassingFault(error) ? EXIT.USAGE : EXIT.FAILURE;
}
