// The first step with new shards of a head compiles, and any step may wait for its images. Both can outlast a notice,
// and the steps since the last checkpoint would then be lost. So the ranks give such a step up for a leaver or a stop.
//
// No rank can apply a step before all ranks have sent their commit flags. A rank that has not sent its own can therefore
// end the generation, and knows that all shards stay at the same step.
import type { StepRequests } from '@circlet/training';

/** A wait that is shorter than this is always finished. */
const CHECK_MS = 2_000;

export interface SlowSteps extends Disposable {
  /** Lets a wait be given up, until the result is disposed of. */
  watch(): Disposable;
  /** Is called as each step begins, and returns the function with which its commit flags read this rank's requests. */
  begin(readRequests: () => StepRequests): () => StepRequests;
}

/**
 * @param isInTheWay - Tells whether a worker that holds unsaved steps is about to be killed.
 * @param giveUp - If it ends the generation, it must do so before it returns.
 */
export function watchSlowSteps(isInTheWay: () => boolean, giveUp: () => void): SlowSteps {
  const watch = (): Disposable => {
    const timer = setInterval(() => isInTheWay() && giveUp(), CHECK_MS);
    return { [Symbol.dispose]: () => clearInterval(timer) };
  };
  let firstStep: Disposable | undefined;
  return {
    watch,
    begin(readRequests) {
      firstStep ??= watch();
      return () => {
        firstStep?.[Symbol.dispose]();
        return readRequests();
      };
    },
    [Symbol.dispose]: () => firstStep?.[Symbol.dispose](),
  };
}
