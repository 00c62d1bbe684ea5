// The launcher keeps a record in the job's folder on its own machine. From that, `circlet status` and `circlet stop`
// learn which host has a run that this machine's disk lacks.
import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isRecord, replaceFileSync } from '@circlet/common';
import { tryParseJson } from '../../run-folder/json-file.ts';
import { ageOfFileMs, type HostProcess, readIfPresent, SILENCE_MS } from '../../run-folder/status-file.ts';
import { isAliveHere, namesIn, type RunFacts } from '../../status/run-facts.ts';
import type { LocalLauncher } from '../../status/run-summary.ts';
import type { Installation } from './connection.ts';

/** The folder below `--runs` that has a folder for each job on `--hosts`. */
export const JOBS_FOLDER = 'ssh-logs';
export const LAUNCHER_LOG = 'launcher.log';
const RECORD_FILE = 'launcher.json';

export interface LauncherRecord extends Pick<LocalLauncher, 'job' | 'waitsFor' | 'exit'> {
  readonly process: HostProcess;
  /** The time in ISO 8601. */
  readonly startedAt: string;
  /** The run's `s3://` URL, or its path as this machine spells it. It is null until an unnamed run has a folder. */
  readonly run: string | null;
  /** Whether the run has no `--run-dir`, and so becomes `latest`. */
  readonly isLatest: boolean;
  /** The host on which a coordinator has opened the run, or null if none has. */
  readonly host: {
    readonly target: string;
    readonly runDir: string;
    readonly installation: Installation;
    /** Whether this machine sees that very folder. If not, a folder here with the run's name is a copy. */
    readonly isShared?: boolean;
  } | null;
  /** What that host has last said about the run, and when by this machine's clock. */
  readonly heard: { readonly facts: RunFacts | null; readonly atMs: number } | null;
}

export interface FoundRecord extends LauncherRecord, LocalLauncher {
  /** The job's folder. */
  readonly folder: string;
}

/** @throws The system's error */
export function writeRecord(folder: string, record: LauncherRecord): void {
  replaceFileSync(join(folder, RECORD_FILE), (partial) => writeFileSync(partial, `${JSON.stringify(record)}\n`));
}

/** Returns null if the folder has no record. A record names a command to run, so that of another user is ignored. */
export function readRecord(folder: string): FoundRecord | null {
  const file = join(folder, RECORD_FILE);
  const parsed = tryParseJson(readIfPresent(file) ?? '');
  if (!isRecord(parsed) || !isRecord(parsed['process']) || typeof parsed['startedAt'] !== 'string') return null;
  if (process.getuid !== undefined && statSync(file, { throwIfNoEntry: false })?.uid !== process.getuid()) return null;
  const record = parsed as unknown as LauncherRecord;
  const isFresh = (ageOfFileMs(file) ?? Infinity) < SILENCE_MS;
  const isActive = record.exit === null && isFresh && isAliveHere(record.process) !== false;
  return { ...record, folder, isActive, logFile: join(folder, LAUNCHER_LOG) };
}

/** Returns the records of the jobs that were started with one of these folders as `--runs`, the newest first. */
export function recordsIn(runsFolders: readonly string[]): FoundRecord[] {
  const jobFolders = [...new Set(runsFolders)].flatMap((runs) =>
    namesIn(join(runs, JOBS_FOLDER)).map((name) => join(runs, JOBS_FOLDER, name)),
  );
  return jobFolders
    .flatMap((folder) => readRecord(folder) ?? [])
    .sort((a, b) => b.startedAt.localeCompare(a.startedAt));
}
