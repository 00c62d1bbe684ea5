import type { ControlBodies } from './control.ts';

/**
 * A dump of what each worker did last, for diagnosing hangs, like that of PyTorch's NCCL flight recorder.
 * docs/troubleshooting.md says when a run writes this file.
 */
export interface FlightRecordFile {
  readonly format: 1;
  /** The time of writing, in ISO 8601. */
  readonly time: string;
  /** A sentence that says why the file was written. */
  readonly cause: string;
  readonly workers: readonly WorkerFlight[];
}

export interface WorkerFlight {
  readonly rank: number;
  readonly host: string;
  readonly pid: number;
  /** The worker's latest report of its phase and waits, or null if there was none. */
  readonly whereabouts: (SecondsAgo & ControlBodies['whereabouts']) | null;
  /** The worker's recent phases and collective ops, or null if it never sent them. */
  readonly record: (SecondsAgo & ControlBodies['flightRecord']) | null;
}

interface SecondsAgo {
  readonly secondsAgo: number;
}

/** Whether a flight record includes a training step. Before the first step there is nothing to diagnose. */
export function tellsOfTraining({ entries }: ControlBodies['flightRecord']): boolean {
  return entries.some(({ kind }) => kind === 'phase');
}

export function formatFlightRecordFile(cause: string, workers: readonly WorkerFlight[], date: Date): string {
  const file: FlightRecordFile = { format: 1, time: date.toISOString(), cause, workers };
  return `${JSON.stringify(file, null, 1)}\n`;
}
