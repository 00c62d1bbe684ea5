// The first step with new shards of a head compiles, which can outlast a preemption's notice. The steps since the last
// checkpoint would then be lost, so the ranks give that step up for a leaver or a stop.
//
// No rank can apply a step before all ranks have sent their commit flags. A rank that has not sent its own can therefore
// end the generation, and knows that all shards stay at the same step.
import type { StepRequests } from '@circlet/training';

/** A step that is faster than this is always finished. */
const CHECK_MS = 2_000;

/** Calls `tick` at an interval, until the result is called. */
type Timer = (intervalMs: number, tick: () => void) => () => void;

const realTimer: Timer = (intervalMs, tick) => {
  const timer = setInterval(tick, intervalMs);
  return () => clearInterval(timer);
};

interface FirstStep extends Disposable {
  /** Is called as each step begins, and returns the function with which its commit flags read this rank's requests. */
  begin(readRequests: () => StepRequests): () => StepRequests;
}

interface ShardFacts {
  readonly isSharded: boolean;
  readonly step: number;
  readonly restoredStep: number | null;
  /** Whether a worker has been asked to leave, or the run to stop. */
  readonly isEnding: boolean;
}

/** Tells whether a worker is about to be killed, and would take a shard with it that no checkpoint has. */
export function risksUnsavedSteps({ isSharded, step, restoredStep, isEnding }: ShardFacts): boolean {
  return isSharded && step > 0 && step !== restoredStep && isEnding;
}

/**
 * @param isInTheWay - Tells whether a worker that holds unsaved steps is about to be killed.
 * @param giveUp - If it ends the generation, it must do so before it returns.
 * @param every - The cluster simulation passes its own timer.
 */
export function watchFirstStep(isInTheWay: () => boolean, giveUp: () => void, every: Timer = realTimer): FirstStep {
  let stopTimer: (() => void) | undefined;
  const stop = (): void => stopTimer?.();
  return {
    begin(readRequests) {
      stopTimer ??= every(CHECK_MS, () => void (isInTheWay() && (stop(), giveUp())));
      return () => (stop(), readRequests());
    },
    [Symbol.dispose]: stop,
  };
}
