import type { ControlBodies } from '@circlet/protocol';

/** One round trip between a worker and the coordinator, which measures the offset of their clocks as NTP does. */
export type ClockReading = ControlBodies['trace']['readings'][number];

/** Converts one worker's times to the coordinator's clock. */
export interface WorkerClock {
  toCoordinatorMs(workerMs: number): number;
  /** Returns the maximum error of that conversion, in either direction. */
  uncertaintyMs(workerMs: number): number;
}

/** The maximum relative drift of two hosts' clocks. Each crystal is accurate to 50 ppm, and NTP adjusts by less. */
export const MAX_DRIFT = 1e-4;

/**
 * Interpolates the clock offset linearly between readings, and holds it constant beyond the first and last. Only the
 * most precise readings are used. Returns null if there are none.
 */
export function workerClock(readings: readonly ClockReading[]): WorkerClock | null {
  const knots = bestReadings(readings.toSorted((a, b) => a.workerMs - b.workerMs));
  const [first] = knots;
  if (first === undefined) return null;
  /** Finds the readings on both sides of a time, and the fraction of the way from one to the other. */
  const around = (workerMs: number): { before: ClockReading; after: ClockReading; share: number } => {
    const next = lowerBound(knots, workerMs);
    const after = knots[next] ?? (knots.at(-1) as ClockReading);
    const before = knots[next - 1] ?? after;
    const gapMs = after.workerMs - before.workerMs;
    return { before, after, share: gapMs === 0 ? 0 : Math.min(1, (workerMs - before.workerMs) / gapMs) };
  };
  return {
    toCoordinatorMs(workerMs) {
      const { before, after, share: fraction } = around(workerMs);
      return workerMs + (1 - fraction) * offset(before) + fraction * offset(after);
    },
    uncertaintyMs(workerMs) {
      const { before, after, share: fraction } = around(workerMs);
      const gapMs = after.workerMs - before.workerMs;
      const beyondMs = Math.max(0, before.workerMs - workerMs, workerMs - after.workerMs);
      // A curve with slopes within ±d deviates from its chord by at most 2·d·gap·fraction·(1 − fraction).
      const bendMs = 2 * gapMs * fraction * (1 - fraction);
      return Math.max(before.uncertaintyMs, after.uncertaintyMs) + MAX_DRIFT * (beyondMs + bendMs);
    },
  };
}

function offset({ workerMs, coordinatorMs }: ClockReading): number {
  return coordinatorMs - workerMs;
}

/** Drops each reading that is less precise than an earlier or later one, after allowing for the drift between them. */
function bestReadings(readings: readonly ClockReading[]): ClockReading[] {
  const dropDominated = (ordered: readonly ClockReading[]): ClockReading[] => {
    const kept: ClockReading[] = [];
    for (const reading of ordered) {
      const last = kept.at(-1);
      const driftedUncertaintyMs = last && last.uncertaintyMs + MAX_DRIFT * Math.abs(reading.workerMs - last.workerMs);
      if (driftedUncertaintyMs === undefined || reading.uncertaintyMs < driftedUncertaintyMs) kept.push(reading);
    }
    return kept;
  };
  return dropDominated(dropDominated(readings).toReversed()).toReversed();
}

/** Returns the index of the first reading at or after a time, or the length if there is none. */
function lowerBound(knots: readonly ClockReading[], workerMs: number): number {
  let [low, high] = [0, knots.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((knots[middle] as ClockReading).workerMs < workerMs) low = middle + 1;
    else high = middle;
  }
  return low;
}
