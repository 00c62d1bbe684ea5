import { median } from '@circlet/common';
import { isFactor as isPowerSGDFactor } from './power-sgd.ts';
import type { Exchange, StepProfile } from './profile.ts';

/** The measured times of one step on one rank. */
export interface MeasuredStep {
  /** The wait for the batch. */
  readonly dataSeconds: number;
  /** The duration of the forward and backward pass, including the all-reduce. */
  readonly gradientSeconds: number;
  /** The duration of the optimizer's update. */
  readonly applySeconds: number;
  /** The collective ops in the order in which they started. Their times count from the start of the forward pass. */
  readonly exchanges: readonly MeasuredExchange[];
}

export interface MeasuredExchange extends Exchange {
  /** The time at which the result was available. The inherited `readySeconds` is when the input was. */
  readonly endSeconds: number;
}

/** The first steps are ignored, because they include graph optimization and cold caches. */
const WARM_UP_STEPS = 3;

/** The profile covers at most this many recent steps. */
const MAX_STEPS = 200;

/** This factor turns the median absolute deviation into a standard deviation that outliers do not affect. */
const MAD_TO_STD = 1.4826;

/** Collects the steps of one rank for a profile, the typical step's timing from which larger runs are predicted. */
export interface StepRecorder {
  add(step: MeasuredStep): void;
  /** Returns the profile, or null if there are too few steps or no collective ops. */
  profile(info: ProfileFacts): StepProfile | null;
}

export interface ProfileFacts extends Pick<StepProfile, 'name' | 'images' | 'wire' | 'matrices'> {
  readonly measured: Omit<StepProfile['measured'], 'steps'>;
}

/**
 * Creates a recorder whose profile has the medians of the recent steps. Time in which the pass was blocked by other
 * ranks is subtracted. CPU time that the all-reduce took from the pass stays in, because that occurs with any number of
 * workers.
 */
export function stepRecorder(): StepRecorder {
  const steps: StepWithoutWaits[] = [];
  let numSeen = 0;
  let isCompressed = false;
  return {
    add(step) {
      // The ops change when PowerSGD starts to send low-rank factors. The profile then restarts, after another warm-up.
      if (step.exchanges.some(isPowerSGDFactor) !== isCompressed) {
        isCompressed = !isCompressed;
        numSeen = 0;
      }
      numSeen++;
      if (numSeen <= WARM_UP_STEPS) return;
      // The earlier steps are kept during the warm-up, so that there is still a profile.
      if (numSeen === WARM_UP_STEPS + 1) steps.length = 0;
      steps.push(withoutWaiting(step));
      if (steps.length > MAX_STEPS) steps.shift();
    },
    profile({ measured, ...info }) {
      const [first] = steps;
      if (first === undefined || first.exchanges.length === 0) return null;
      const medianOf = (value: (step: StepWithoutWaits) => number): number => rounded(median(steps.map(value)));
      const computeSeconds = medianOf((step) => step.computeSeconds);
      const medianDeviation = median(steps.map((step) => Math.abs(step.computeSeconds - computeSeconds)));
      return {
        version: 1,
        ...info,
        measured: { ...measured, steps: steps.length },
        dataSeconds: medianOf((step) => step.dataSeconds),
        computeSeconds,
        settleSeconds: medianOf((step) => step.settleSeconds),
        applySeconds: medianOf((step) => step.applySeconds),
        computeSpread: rounded((MAD_TO_STD * medianDeviation) / computeSeconds),
        exchanges: first.exchanges.map(({ name, kind, lane, bytes }, index) => {
          const ready = medianOf((step) => step.exchanges[index]?.readySeconds ?? computeSeconds);
          // The median of an op's ready time can exceed the median of the whole pass.
          return { name, kind, lane, bytes, readySeconds: Math.min(computeSeconds, ready) };
        }),
      };
    },
  };
}

interface StepWithoutWaits {
  readonly dataSeconds: number;
  readonly computeSeconds: number;
  /** The time from the end of the last collective op until the gradients are ready for the optimizer. */
  readonly settleSeconds: number;
  readonly applySeconds: number;
  readonly exchanges: readonly Exchange[];
}

/**
 * Returns how long the pass waited for other ranks: the time in blocking ops, such as SyncBatchNorm's.
 *
 * @param exchanges - The ops in the order in which they started.
 * @param until - Only waits up to this many seconds into the pass count.
 */
export function secondsWaited(exchanges: readonly MeasuredExchange[], until: number = Infinity): number {
  let waited = 0;
  let waitedUntil = 0;
  for (const { readySeconds, endSeconds } of exchanges.filter(({ lane }) => lane === 'urgent')) {
    // Overlapping ops are counted once.
    const begin = Math.min(until, Math.max(readySeconds, waitedUntil));
    waitedUntil = Math.max(begin, Math.min(until, endSeconds));
    waited += waitedUntil - begin;
  }
  return waited;
}

function withoutWaiting({ dataSeconds, gradientSeconds, applySeconds, exchanges }: MeasuredStep): StepWithoutWaits {
  const computeSecondsUntil = (at: number): number => at - secondsWaited(exchanges, at);
  // The backward pass ends when it has produced the input of the last collective op.
  const backwardEnd = Math.max(0, ...exchanges.map(({ readySeconds }) => readySeconds));
  const lastEnd = Math.max(backwardEnd, ...exchanges.map(({ endSeconds }) => endSeconds));
  return {
    dataSeconds,
    computeSeconds: computeSecondsUntil(backwardEnd),
    settleSeconds: Math.max(0, gradientSeconds - lastEnd),
    applySeconds,
    exchanges: exchanges.map(({ endSeconds: _, ...op }) => ({
      ...op,
      readySeconds: computeSecondsUntil(op.readySeconds),
    })),
  };
}

/** Rounds to a microsecond, to keep the file readable. */
function rounded(value: number): number {
  return Number(value.toFixed(6));
}
