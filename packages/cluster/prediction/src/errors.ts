import { CircletError } from '@circlet/common/errors';
import { readable } from '@circlet/common/readable';

/** A message is cut to this length, because a profile can have a problem in every value. */
const MAX_CHARACTERS = 1_500;

/** The base class of this package's errors. Each has a stable `code`. */
export abstract class PredictionError extends CircletError {
  abstract override readonly code: `CIRCLET_PREDICTION_${string}`;
}

/** A file is not a valid step profile, the measured timing of a training step. The message lists all its problems. */
export class ProfileInvalidError extends PredictionError {
  readonly code = 'CIRCLET_PREDICTION_PROFILE';

  constructor(source: string, problems: readonly string[], options?: ErrorOptions) {
    super(
      readable(`${source}: expected a step profile as a run writes it, got ${problems.join('; ')}`, MAX_CHARACTERS),
      options,
    );
  }
}

/** The numbers of workers and hosts and the algorithm do not fit together. */
export class ScenarioError extends PredictionError {
  readonly code = 'CIRCLET_PREDICTION_SCENARIO';

  constructor(problems: readonly string[]) {
    super(problems.join('; '));
  }
}
