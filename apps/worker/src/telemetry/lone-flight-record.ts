import { mkdirSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, join } from 'node:path';
import { formatFlightRecordFile, tellsOfTraining } from '@circlet/protocol';
import type { FlightRecord } from './flight-record.ts';

export interface LoneFlightRecordOptions {
  /** The run's, where this host has it. */
  readonly runDirectory: string;
  /** A folder of this host for where it has not; made if need be. */
  readonly ownFolder: string;
  /** Why the worker ends, in a sentence. */
  readonly cause: string;
  readonly rank: number;
}

/**
 * Writes what this worker did last, as the coordinator does for all of them where it still can. Nothing before the first step.
 * @returns the file; null where there is none
 */
export function writeLoneFlightRecord(options: LoneFlightRecordOptions, flight: FlightRecord): string | null {
  const { runDirectory, ownFolder, cause, rank } = options;
  const record = flight.entries();
  if (!tellsOfTraining(record)) return null;
  const whereabouts = { secondsAgo: 0, ...flight.whereabouts() };
  const worker = { rank, host: hostname(), pid: process.pid, whereabouts, record: { secondsAgo: 0, ...record } };
  const text = formatFlightRecordFile(cause, [worker], new Date());
  const places = [
    () => join(runDirectory, `flight-record-rank-${rank}.json`),
    () => {
      mkdirSync(ownFolder, { recursive: true });
      return join(ownFolder, `flight-record-${basename(runDirectory)}-rank-${rank}.json`);
    },
  ];
  for (const place of places) {
    try {
      const path = place();
      writeFileSync(path, text);
      return path;
    } catch {
      // The next one. The worker's reason to end is said anyway, and is not this.
    }
  }
  return null;
}
