import { CircletError } from '@circlet/common/errors';
import { readable } from '@circlet/common/readable';

/** A message is cut to this length, because it may quote a very long line of the list. */
const MAX_CHARACTERS = 600;

/** The base class of this package's errors. Each has a stable `code`. */
export abstract class EvaluationError extends CircletError {
  abstract override readonly code: `CIRCLET_EVALUATION_${string}`;
}

/** The arrays' lengths do not match, or the metric is undefined for this dataset. */
export class EvaluationInputError extends EvaluationError {
  readonly code = 'CIRCLET_EVALUATION_INPUT';
}

/** An embedding contains NaN or ±Infinity, which would make its rankings arbitrary. */
export class EmbeddingNotFiniteError extends EvaluationError {
  readonly code = 'CIRCLET_EVALUATION_NOT_FINITE';
  /** The index of the embedding. */
  readonly row: number;

  constructor(what: string, row: number, component: number, value: number) {
    super(
      `${what} ${row} must be finite, its component ${component} is ${value}; ` +
        `check that the model's training did not diverge and that its running statistics are filled`,
    );
    this.row = row;
  }
}

/** The similarity function did not return a matrix of finite values. */
export class SimilarityBlockError extends EvaluationError {
  readonly code = 'CIRCLET_EVALUATION_SIMILARITY';

  constructor(message: string) {
    super(`similarityBlock ${message}; it must return queries · galleryᵀ, row-major`);
  }
}

/** A pair list is malformed, or names a missing image. */
export class PairListError extends EvaluationError {
  readonly code = 'CIRCLET_EVALUATION_PAIR_LIST';
  /** The line of the list, counted from 1. */
  readonly line: number;

  constructor(line: number, problem: string) {
    super(readable(`list of pairs, line ${line}: ${problem}`, MAX_CHARACTERS));
    this.line = line;
  }
}
