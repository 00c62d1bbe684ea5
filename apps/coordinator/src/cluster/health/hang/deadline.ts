import { median } from '@circlet/common';
import { DEFAULT_TIMEOUTS, isEvaluating } from '../../membership/timeouts.ts';

/**
 * Learns from recent steps how long each phase (loading data, computing gradients, …) may take before it counts as
 * hung. A generation is one process group, which lasts until a worker joins or leaves.
 */
export interface PhaseDeadlines {
  /** Records the phase durations of an applied step. */
  observe(durations: readonly { readonly phase: string; readonly seconds: number }[]): void;
  /** Starts a new generation, whose workers each have at most this many micro-batches. */
  regrouped(microBatchesPerWorker: number): void;
  /** Returns a phase's deadline, after which a hang is reported. */
  seconds(phase: string): number;
  /** Returns a phase's limit, after which a hang is ended. */
  limitSeconds(phase: string): number;
}

/** The default of `--hang-timeout`. */
export const FLOOR_SECONDS: number = DEFAULT_TIMEOUTS.hangTimeoutMs / 1000;
/** The deadline of a phase that has never run, such as the first validation. */
const UNKNOWN_SECONDS = 120;
/** A graph's first run on a GPU may compile for minutes, however fast the steps are. Scoring may compute as long. */
export const COMPUTING_SECONDS = 1_200;
/** A graph that runs without using the CPU is not compiling, but waits for its GPU. It is then in one of these phases. */
export const IDLE_FIRST_RUN = 'idle first run';
export const IDLE_STEP = 'idle step';
/** The deadline of those phases and of an idle start. It leaves time to report a hung GPU within two minutes. */
export const IDLE_SECONDS = 100;
/** A pause is no hang before this time while its rank computes or its host is busy. The alert needs 60 s in any case. */
export const SLOW_SECONDS = 45;
/** A phase counts as hung after this multiple of its median duration in the last `WINDOW` steps. */
const DEADLINE_FACTOR = 3;
const WINDOW = 9;

/** A disk or network may stall for minutes, and ending a hang costs a restart, so the limit is many deadlines long. */
const LIMIT_FACTOR = 10;
const MIN_LIMIT_SECONDS = 300;
/** Compiling, evaluating and saving report little progress, and their length is hard to predict. */
const LONG_LIMIT_SECONDS = 3_600;

/** A phase's duration on a worker that had `microBatches` micro-batches in a step. */
interface Duration {
  readonly seconds: number;
  readonly microBatches: number;
}

/**
 * deadline(phase) = max(floor, 3 × the median of its last 9 durations), or max(floor, 120 s) before its first.
 *
 * The median ignores a stall, which would otherwise hide the next ones, but follows within five steps when training
 * becomes slower for good.
 *
 * Durations carry over to later generations. They scale up with more micro-batches per worker, but never down, because
 * not every phase depends on them. A generation's first step is slower, so it is timed separately. Its durations count
 * only in the first step of later generations, and for a phase that has no other measurement.
 *
 * @param initialMicroBatches - The number per worker until `regrouped` is called. If it is unknown, pass the
 * maximum, so that the durations measured until then are never scaled up.
 * @param floorSeconds - The hang timeout: no deadline is shorter.
 */
export function phaseDeadlines(initialMicroBatches: number = 1, floorSeconds: number = FLOOR_SECONDS): PhaseDeadlines {
  const recent = new Map<string, readonly Duration[]>();
  /** Each phase's longest duration in the first step of a generation. */
  const firstStepDurations = new Map<string, Duration>();
  let microBatches = initialMicroBatches;
  let isFirstStep = true;
  /** Scales a measured duration up to the current number of micro-batches. */
  const expected = (past: Duration): number => past.seconds * Math.max(1, microBatches / past.microBatches);
  /** Returns how long a phase should take in this step, or null if it has never run. */
  const typicalSeconds = (phase: string): number | null => {
    const firstStep = firstStepDurations.get(phase);
    const durations = recent.get(phase);
    if (durations === undefined) return firstStep === undefined ? null : expected(firstStep);
    const usual = median(durations.map(expected), 'lower');
    return isFirstStep && firstStep !== undefined ? Math.max(usual, expected(firstStep)) : usual;
  };
  const deadlineOf = (phase: string): number => {
    if (phase === 'compiling') return Math.max(floorSeconds, COMPUTING_SECONDS);
    if (phase === IDLE_FIRST_RUN || phase === IDLE_STEP) return Math.max(floorSeconds, IDLE_SECONDS);
    const typical = typicalSeconds(phase);
    return Math.max(floorSeconds, typical === null ? UNKNOWN_SECONDS : DEADLINE_FACTOR * typical);
  };
  return {
    observe(durations) {
      for (const { phase, seconds } of durations) {
        const duration = { seconds, microBatches };
        const longest = firstStepDurations.get(phase);
        if (!isFirstStep) recent.set(phase, [...(recent.get(phase) ?? []), duration].slice(-WINDOW));
        else if (longest === undefined || seconds > expected(longest)) firstStepDurations.set(phase, duration);
      }
      isFirstStep = false;
    },
    regrouped(microBatchesPerWorker) {
      microBatches = microBatchesPerWorker;
      isFirstStep = true;
    },
    seconds: deadlineOf,
    limitSeconds(phase) {
      if (phase === 'compiling' || phase === 'checkpoint' || isEvaluating(phase))
        return longLimitSeconds(deadlineOf(phase));
      // A hang timeout below the default shortens the minimum too.
      const minimum = MIN_LIMIT_SECONDS * Math.min(1, floorSeconds / FLOOR_SECONDS);
      return Math.max(minimum, LIMIT_FACTOR * deadlineOf(phase));
    },
  };
}

/** Returns the limit of a phase whose length is hard to predict. */
export function longLimitSeconds(deadlineSeconds: number): number {
  return Math.max(LONG_LIMIT_SECONDS, DEADLINE_FACTOR * deadlineSeconds);
}
