import { CircletError, messageOf, readable } from '@circlet/common';
import { writeRemedy } from '@circlet/common/internal/files';

/** Messages quote tensor names and file system errors, which may have any length. */
const MAX_MESSAGE_LENGTH = 1_500;

/** This is the base of all checkpoint errors. `path` is the affected file or folder. */
export abstract class CheckpointError extends CircletError {
  abstract override readonly code: `CIRCLET_CHECKPOINT_${string}`;
  readonly path: string;

  constructor(path: string, message: string, options?: ErrorOptions) {
    super(readable(message, MAX_MESSAGE_LENGTH), options);
    this.path = path;
  }
}

/** A file differs in size or content from what was written. Nothing was restored from it. */
export class CheckpointDamagedError extends CheckpointError {
  readonly code = 'CIRCLET_CHECKPOINT_DAMAGED';

  constructor(path: string, difference: string, options?: ErrorOptions) {
    super(path, `${path} is damaged: ${difference}; use another checkpoint or restore this file from a copy`, options);
  }
}

/** There is no checkpoint at the given path. */
export class CheckpointMissingError extends CheckpointError {
  readonly code = 'CIRCLET_CHECKPOINT_MISSING';

  constructor(path: string, options?: ErrorOptions) {
    super(path, `there is no checkpoint at ${path}; check the path or start without resuming`, options);
  }
}

/** A checkpoint could not be written, as on a full disk. The last one is intact, and the partial one is removed. */
export class CheckpointWriteError extends CheckpointError {
  readonly code = 'CIRCLET_CHECKPOINT_WRITE';

  /** @param target - `mirror` if the file is in the run folder, and only its copy to object storage has failed. */
  constructor(path: string, cause: unknown, target: 'disk' | 'mirror' = 'disk') {
    const reason = messageOf(cause);
    const remedy = reason.includes('EFBIG')
      ? 'the file is larger than ulimit -f or the file system allows: raise that limit'
      : writeRemedy(cause);
    const message =
      target === 'disk'
        ? `could not write the checkpoint ${path} (${reason}); the last saved checkpoint is intact; ${remedy}`
        : `${path} is only on the coordinator's disk: ${reason}`;
    super(path, message, { cause });
  }
}

/** The operating system refused to read a checkpoint's files. */
export class CheckpointUnreadableError extends CheckpointError {
  readonly code = 'CIRCLET_CHECKPOINT_UNREADABLE';

  constructor(path: string, cause: unknown) {
    super(path, `${path} cannot be read (${messageOf(cause)}); check the disk and the permissions`, { cause });
  }
}

/** The process that wrote a checkpoint stopped before it finished. */
export class CheckpointIncompleteError extends CheckpointError {
  readonly code = 'CIRCLET_CHECKPOINT_INCOMPLETE';

  constructor(path: string) {
    super(path, `${path} is incomplete: the process that wrote it stopped before it finished`);
  }
}

/** A folder has checkpoints, but all of them are damaged. */
export class CheckpointNoneGoodError extends CheckpointError {
  readonly code = 'CIRCLET_CHECKPOINT_NONE_GOOD';
  /** There is one error for each checkpoint. */
  readonly problems: readonly CheckpointError[];

  constructor(path: string, problems: readonly CheckpointError[]) {
    const shown = problems.slice(0, 3).map(({ message }) => message);
    super(path, `none of the ${problems.length} checkpoints in ${path} is intact: ${shown.join('; ')}`);
    this.problems = problems;
  }
}

/** The checkpoint's tensors belong to a different model. */
export class CheckpointArchitectureError extends CheckpointError {
  readonly code = 'CIRCLET_CHECKPOINT_ARCHITECTURE';
  /** Each difference is one sentence. The message shows the first five. */
  readonly differences: readonly string[];

  constructor(path: string, differences: readonly string[]) {
    const shown = differences.slice(0, 5).join('; ');
    const more = differences.length > 5 ? ` and ${differences.length - 5} more` : '';
    const advice = differences.every((difference) => /^\S*head\.weight\S* should be/.test(difference))
      ? `it was trained on another number of classes. To fine-tune it on this data, replace --resume with --recipe=RUN/recipe.yaml --set=model.initialWeights=RUN`
      : 'use the recipe it was trained with, or train the changed network in a new run, which --teacher=RUN lets learn from this one';
    super(path, `${path} holds a different model: ${shown}${more}; ${advice}`);
    this.differences = differences;
  }
}

/** A newer version of Circlet wrote the checkpoint, in a format that this version cannot read. */
export class CheckpointVersionError extends CheckpointError {
  readonly code = 'CIRCLET_CHECKPOINT_VERSION';

  constructor(path: string, supported: number, found: unknown) {
    const format = readable(JSON.stringify(found) ?? 'none', 100);
    super(
      path,
      `${path} has checkpoint format ${format}, this version reads format ${supported}; use the version that wrote it`,
    );
  }
}

/** The content to be stored is not a valid checkpoint. */
export class CheckpointContentError extends CheckpointError {
  readonly code = 'CIRCLET_CHECKPOINT_CONTENT';

  constructor(path: string, problem: string) {
    super(path, `cannot store ${path}: ${problem}`);
  }
}

/** A checkpoint error that occurred on the coordinator's host, with its original code and message. */
export class RemoteCheckpointError extends CheckpointError {
  readonly code: `CIRCLET_CHECKPOINT_${string}`;

  constructor(path: string, code: string, message: string) {
    super(path, message);
    this.code = code as this['code'];
  }
}
