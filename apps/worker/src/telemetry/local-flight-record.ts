import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, join } from 'node:path';
import { LOCK_FILE } from '@circlet/checkpoint/internal';
import { formatFlightRecordFile, tellsOfTraining } from '@circlet/protocol';
import type { FlightRecord } from './flight-record.ts';

export interface LocalFlightRecordOptions {
  /** The record goes to the run folder if this host can write there. */
  readonly runDirectory: string;
  /** What `lockOf` has returned when this worker joined. A folder with another lock belongs to another coordinator. */
  readonly lock: string | null;
  /** Otherwise it goes to this local folder, which is created if needed. */
  readonly fallbackFolder: string;
  /** A sentence that says why the worker ends. */
  readonly cause: string;
  readonly rank: number;
}

/**
 * Writes this worker's flight record and its whereabouts to a file, for when the coordinator is lost and cannot collect
 * them.
 *
 * @returns The path, or null if no step has begun or neither folder can be written.
 */
export function writeLocalFlightRecord(options: LocalFlightRecordOptions, flight: FlightRecord): string | null {
  const { runDirectory, lock, fallbackFolder, cause, rank } = options;
  const record = flight.entries();
  if (!tellsOfTraining(record)) return null;
  const whereabouts = { secondsAgo: 0, ...flight.whereabouts() };
  const worker = { rank, host: hostname(), pid: process.pid, whereabouts, record: { secondsAgo: 0, ...record } };
  const text = formatFlightRecordFile(cause, [worker], new Date());
  const candidates = [
    ...(lockOf(runDirectory) === lock ? [() => join(runDirectory, `flight-record-rank-${rank}.json`)] : []),
    () => {
      mkdirSync(fallbackFolder, { recursive: true });
      return join(fallbackFolder, `flight-record-${basename(runDirectory)}-rank-${rank}.json`);
    },
  ];
  for (const candidate of candidates) {
    try {
      const path = candidate();
      writeFileSync(path, text);
      return path;
    } catch {
      // The next folder is tried. Logging this error would distract from the reason why the worker ends.
    }
  }
  return null;
}

/** Returns the text of the run's lock, or null if this host cannot read it. */
export function lockOf(runDirectory: string): string | null {
  try {
    return readFileSync(join(runDirectory, LOCK_FILE), 'utf8');
  } catch {
    return null;
  }
}
