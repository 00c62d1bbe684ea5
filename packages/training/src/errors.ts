import { CircletError, commandLine } from '@circlet/common';

/** The base class of this package's errors. docs/reference/errors.md gives the remedy for each code. */
abstract class TrainingError extends CircletError {
  abstract override readonly code: `CIRCLET_TRAINING_${string}`;
}

/** The recipe cannot be trained with this data or this number of workers. */
export class TrainingPlanError extends TrainingError {
  readonly code = 'CIRCLET_TRAINING_PLAN';

  constructor(problem: string) {
    super(`training cannot be set up: ${problem}`);
  }
}

/** A rank's micro-batches differ in number or size from those that its graphs were compiled for. */
export class BatchShapeError extends TrainingError {
  readonly code = 'CIRCLET_TRAINING_BATCH';

  constructor(problem: string) {
    super(`the batch does not fit the plan: ${problem}`);
  }
}

/** A training state does not belong to this recipe's model. Nothing was restored. */
export class TrainingStateError extends TrainingError {
  readonly code = 'CIRCLET_TRAINING_STATE';

  constructor(wrong: readonly string[]) {
    const [first = ''] = wrong;
    const others = wrong.length > 1 ? ` (and ${wrong.length - 1} more)` : '';
    super(
      `the state does not fit the model: expected ${first}${others}; use the recipe that the state was trained with`,
    );
  }
}

/** Some ranks' weights differ from those of rank 0. */
export class ReplicasDifferError extends TrainingError {
  readonly code = 'CIRCLET_TRAINING_REPLICAS_DIFFER';
  readonly ranks: readonly number[];

  constructor(step: number, ranks: readonly number[]) {
    super(
      `the weights on rank ${ranks.join(', ')} differ from those on rank 0 before step ${step}; ` +
        'resume all ranks from the same checkpoint',
    );
    this.ranks = ranks;
  }
}

/** A state was corrupted on its way from another rank. Nothing was restored. */
export class StateCopyError extends TrainingError {
  readonly code = 'CIRCLET_TRAINING_STATE_COPY';

  constructor(rank: number, source: number, received: string, sent: string) {
    super(
      `the state that rank ${rank} received from rank ${source} has SHA-256 ${received.slice(0, 16)}… instead of ${sent.slice(0, 16)}…; ` +
        'restart that worker, and test the memory and network of its host if it happens again',
    );
  }
}

/** The all-reduce of known values gave a wrong sum, so gradients would be wrong too. */
export class AllReduceCheckError extends TrainingError {
  readonly code = 'CIRCLET_TRAINING_ALL_REDUCE';

  constructor(
    engine: string,
    worldSize: number,
    { index, expected, got }: { readonly index: number; readonly expected: number; readonly got: number },
  ) {
    super(
      `the all-reduce self-check failed with ${engine} and a world size of ${worldSize}: element ${index} came back as ${got} ` +
        `instead of ${expected}. Gradients would be wrong too, so this worker does not train. Run ` +
        `'${commandLine('doctor')}' on each node (with --gpus if it has GPUs) to find the faulty device.`,
    );
  }
}

export interface DataProblem {
  readonly code:
    | 'CIRCLET_DATA_NO_POSITIVES'
    | 'CIRCLET_DATA_ONE_IMAGE_PER_CLASS'
    | 'CIRCLET_DATA_TOO_FEW_CLASSES'
    | 'CIRCLET_DATA_TOO_FEW_IMAGES';
  /** The message gives the cause and a remedy. */
  readonly text: string;
}

/** The recipe cannot train on this data. The message lists all problems, and the code is that of the first. */
export class TrainingDataError extends CircletError {
  readonly code: DataProblem['code'];

  /** @param warnings - These would not stop the run, but are best fixed together with the problems. */
  constructor(problems: readonly DataProblem[], warnings: readonly string[]) {
    const lines = [...problems.map(({ text }) => text), ...warnings];
    super(
      `the recipe cannot train on this data:${lines.map((line) => `${lines.length === 1 ? ' ' : '\n  '}${line}`).join('')}`,
    );
    this.code = problems[0]?.code ?? 'CIRCLET_DATA_NO_POSITIVES';
  }
}
