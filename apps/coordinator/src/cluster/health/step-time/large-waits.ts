import { addStepTimes, NO_STEP_TIME, secondsOf, STEP_PARTS, type StepTime } from '../../run-folder/step-time.ts';

/** A wait for a slower worker is not among these, because the straggler detector names that worker. */
export const WAITS = ['images', 'network'] as const;
export type Wait = (typeof WAITS)[number];

const LARGE_SHARE = 0.25;
/** A link is saturated if data queues up before it for this share of the time. */
export const SATURATED_SHARE = 0.4;
/** A wait is over when it has stayed below this fraction of its limit for `CALM_SECONDS`. */
const CALM_FRACTION = 0.9;
const CALM_SECONDS = 60;

/**
 * Returns the share of the steps' time above which a wait is large. Collective ops take longer with more workers even on
 * a good network, so its limit rises by an eighth with each doubling: it is 25% for 4 workers, and 75% for 64. A saturated
 * link gets no such allowance. The alert `CircletNetworkTooSlow` has the same limits, and a test holds both to the
 * scaling guide's predictions.
 */
function limitOf(wait: Wait, numWorkers: number, backlogShare: number): number {
  return wait === 'images' || backlogShare >= SATURATED_SHARE
    ? LARGE_SHARE
    : Math.min(0.75, Math.max(LARGE_SHARE, Math.log2(numWorkers) / 8));
}

export interface WaitChange {
  readonly isLarge: boolean;
  readonly share: number;
}

/**
 * Returns a function that takes each round of a few steps, and says when a wait has become large or is over.
 *
 * One stall is no reason to act. So a wait is judged when it comes again, over the time since it last came. That is the
 * next round for a steady wait, and a whole period for one that comes in bursts.
 */
export function waitDetector(
  wait: Wait,
): (round: StepTime, numWorkers: number, backlogShare?: number) => WaitChange | null {
  const shareOf = (time: StepTime): number => time[wait] / secondsOf(time, STEP_PARTS);
  let sinceLastWait: StepTime | null = null;
  let calm = NO_STEP_TIME;
  let neededCalmSeconds = CALM_SECONDS / 2;
  let isLarge = false;
  return (round, numWorkers, backlogShare = 0) => {
    const limit = limitOf(wait, numWorkers, backlogShare);
    const period = sinceLastWait && addStepTimes(sinceLastWait, round);
    const hasWaited = shareOf(round) > limit;
    sinceLastWait = hasWaited ? NO_STEP_TIME : period;
    calm = shareOf(round) < CALM_FRACTION * limit ? addStepTimes(calm, round) : NO_STEP_TIME;
    if (isLarge) {
      isLarge = secondsOf(calm, STEP_PARTS) < neededCalmSeconds;
      return isLarge ? null : { isLarge, share: shareOf(calm) };
    }
    if (!hasWaited || period === null || shareOf(period) <= limit) return null;
    // The gap between two bursts is no cure, and a wait that keeps returning must not fill the log.
    neededCalmSeconds = 2 * Math.max(neededCalmSeconds, secondsOf(period, STEP_PARTS));
    isLarge = true;
    return { isLarge, share: shareOf(period) };
  };
}
