import { DEFAULT_TIMEOUTS } from '../../membership/timeouts.ts';

/** How long a phase may take before whoever waits for it is told, from how long it took lately. */
export interface PhaseDeadlines {
  /** Seconds by phase of a step that was applied. */
  observe(seconds: readonly { readonly phase: string; readonly seconds: number }[]): void;
  /** Other workers train from now on, each with so many shards at most. */
  regrouped(shardsEach: number): void;
  seconds(phase: string): number;
}

/** The default of `--hang-timeout`. */
export const FLOOR_SECONDS: number = DEFAULT_TIMEOUTS.hangTimeoutMs / 1000;
/** For what has never been seen: the first step of a large network, the first validation. */
const UNKNOWN_SECONDS = 120;
/** Of the longest of the last so many. */
const FACTOR = 3;
const WINDOW = 64;

/** How long a phase took a worker that had so many shards. */
interface Duration {
  readonly seconds: number;
  readonly shards: number;
}

/**
 * deadline(phase) = max(floor, 3 × the longest of its last 64 durations), and max(floor, 120 s) where it has none yet.
 *
 * The longest, because a phase of a training is as good as constant but for what recurs: a step that compiles, a checkpoint
 * on a slow disk. Three of those are no repetition of what was seen.
 *
 * What was learnt of some workers holds for others. With more shards for each a phase may take longer in proportion; with fewer it is not
 * expected to be faster, since not every phase has to do with them. The first step of a generation may take as long as one has before.
 *
 * @param shardsAtFirst of each worker, until more is known; the most that there can be makes no later deadline too long
 * @param floorSeconds - The hang timeout: no deadline is shorter.
 */
export function phaseDeadlines(shardsAtFirst: number = 1, floorSeconds: number = FLOOR_SECONDS): PhaseDeadlines {
  const recent = new Map<string, readonly Duration[]>();
  /** The longest in the first step of a generation. */
  const first = new Map<string, Duration>();
  let shards = shardsAtFirst;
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
    regrouped(shardsEach) {
      shards = shardsEach;
      isFirst = true;
    },
    seconds(phase) {
      const ofFirst = isFirst ? first.get(phase) : undefined;
      const known = [...(recent.get(phase) ?? []), ...(ofFirst === undefined ? [] : [ofFirst])];
      return Math.max(floorSeconds, known.length === 0 ? UNKNOWN_SECONDS : FACTOR * Math.max(...known.map(expected)));
    },
  };
}
