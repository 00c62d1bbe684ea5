import { backOffMs } from '@circlet/common/internal/waiting';

/**
 * The recent failures of one place where workers run: another host, or a slot (a local worker's index, which it keeps
 * across restarts). Too many quarantine the place, which keeps it out of the next generations.
 */
export interface FailureRecord {
  readonly place: string;
  readonly failuresMs: readonly number[];
  /** The highest step of the run at which this place has failed. */
  readonly step: number;
  /** The end of the quarantine. Until then no new worker of this place joins a generation, but running ones stay. */
  readonly quarantinedUntilMs: number;
}

/** By default, this many failures within ten minutes quarantine a slot or host for five minutes. */
export const DEFAULT_MAX_FAILURES = 3;
const WINDOW_MS = 600_000;
export const QUARANTINE_MS = 300_000;
/**
 * A worker is restarted after 2 s, and the delay doubles up to a minute. An immediate restart would load TensorFlow
 * while the other workers need the CPU to form the next generation.
 */
const BACK_OFF_MS = 2_000;
const MAX_BACK_OFF_MS = 60_000;

export function placeOf({ slot, host }: { readonly slot: number; readonly host: string }): string {
  return slot >= 0 ? `slot ${slot}` : `host ${host}`;
}

export function quarantinedUntilMs(records: readonly FailureRecord[], place: string): number {
  return records.find((record) => record.place === place)?.quarantinedUntilMs ?? 0;
}

/**
 * Counts a failure, and quarantines the place if it has too many. Failures before the window or the last quarantine do
 * not count. If the run needs the place, progress since its last failure also resets the count, because a quarantine
 * would halt training.
 *
 * @param maxFailures - The number of failures that cause a quarantine. With 0, none is counted.
 */
export function withFailure(
  records: readonly FailureRecord[],
  place: string,
  nowMs: number,
  { step, isNeeded, maxFailures }: { step: number; isNeeded: boolean; maxFailures: number },
): readonly FailureRecord[] {
  if (maxFailures === 0) return records;
  const prior = records.find((record) => record.place === place) ?? {
    place,
    failuresMs: [],
    step,
    quarantinedUntilMs: 0,
  };
  const isForgiven = isNeeded && step > prior.step;
  // Returning to a checkpoint and failing again is no progress.
  const highestFailedStep = Math.max(step, prior.step);
  const recent = prior.failuresMs.filter((atMs) => !isForgiven && nowMs - atMs < WINDOW_MS);
  const failuresMs = [...recent, nowMs];
  const isQuarantined = failuresMs.length >= maxFailures;
  const record = isQuarantined
    ? { place, failuresMs: [], step: highestFailedStep, quarantinedUntilMs: nowMs + QUARANTINE_MS }
    : { place, failuresMs, step: highestFailedStep, quarantinedUntilMs: prior.quarantinedUntilMs };
  return [...records.filter((other) => other.place !== place), record];
}

/** Returns the timestamp (not the delay) at which a place's worker may be restarted after its last failure. */
export function restartMs(records: readonly FailureRecord[], place: string, nowMs: number): number {
  const record = records.find((other) => other.place === place);
  const numFailures = Math.max(1, record?.failuresMs.length ?? 1);
  const pauseMs = backOffMs(numFailures - 1, BACK_OFF_MS, MAX_BACK_OFF_MS);
  return Math.max(nowMs + pauseMs, record?.quarantinedUntilMs ?? 0);
}
