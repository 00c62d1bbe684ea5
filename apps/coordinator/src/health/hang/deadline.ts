import { DEFAULT_TIMEOUTS } from '../../membership/timeouts.ts';

/**
 * Learns from recent steps how long each phase (loading data, computing gradients, …) may take before it counts as
 * hung. A generation is one process group, which lasts until a worker joins or leaves.
 */
export interface PhaseDeadlines {
  /** Records the phase durations of an applied step. */
  observe(seconds: readonly { readonly phase: string; readonly seconds: number }[]): void;
  /** Starts a new generation, whose workers each have at most this many micro-batches. */
  regrouped(microBatchesPerWorker: number): void;
  /** Returns a phase's deadline. */
  seconds(phase: string): number;
}

/** The default of `--hang-timeout`. */
export const FLOOR_SECONDS: number = DEFAULT_TIMEOUTS.hangTimeoutMs / 1000;
/** The deadline of a phase that has never run, such as a large network's first step or the first validation. */
const UNKNOWN_SECONDS = 120;
/** A phase counts as hung after this multiple of its longest duration in the last `WINDOW` steps. */
const FACTOR = 3;
const WINDOW = 64;

/** A phase's duration on a worker that had `shards` micro-batches in a step. */
interface Duration {
  readonly seconds: number;
  readonly shards: number;
}

/**
 * deadline(phase) = max(floor, 3 × the longest of its last 64 durations), or max(floor, 120 s) before its first.
 *
 * The longest duration is used because phases are nearly constant, apart from recurring slow cases such as a step that
 * compiles or a checkpoint on a slow disk.
 *
 * Durations carry over to later generations. They scale up with more micro-batches per worker, but never down, because
 * not every phase depends on them. A generation's first step may take as long as an earlier first step did.
 *
 * @param initialMicroBatches - The number per worker until `regrouped` is called. Passing the maximum keeps later
 * deadlines from growing too long.
 * @param floorSeconds - The hang timeout: no deadline is shorter.
 */
export function phaseDeadlines(initialMicroBatches: number = 1, floorSeconds: number = FLOOR_SECONDS): PhaseDeadlines {
  const recent = new Map<string, readonly Duration[]>();
  /** Each phase's longest duration in the first step of a generation. */
  const first = new Map<string, Duration>();
  let shards = initialMicroBatches;
  let isFirst = true;
  const expected = (known: Duration): number => known.seconds * Math.max(1, shards / known.shards);
  return {
    observe(durations) {
      for (const { phase, seconds } of durations) {
        const duration = { seconds, shards };
        recent.set(phase, [...(recent.get(phase) ?? []), duration].slice(-WINDOW));
        const longest = first.get(phase);
        if (isFirst && (longest === undefined || seconds > expected(longest))) first.set(phase, duration);
      }
      isFirst = false;
    },
    regrouped(microBatchesPerWorker) {
      shards = microBatchesPerWorker;
      isFirst = true;
    },
    seconds(phase) {
      const firstStepDuration = isFirst ? first.get(phase) : undefined;
      const known = [...(recent.get(phase) ?? []), ...(firstStepDuration === undefined ? [] : [firstStepDuration])];
      return Math.max(floorSeconds, known.length === 0 ? UNKNOWN_SECONDS : FACTOR * Math.max(...known.map(expected)));
    },
  };
}
