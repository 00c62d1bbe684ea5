// A job is one command that trains a run, with the restarts that its launcher makes. A resume is another job. The
// status file and the stop file are all that connects a job with `circlet status` and `circlet stop`.
import { createHmac } from 'node:crypto';
import { readFileSync, readlinkSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { ageOfMs, readOrEmpty } from '@circlet/common/internal';
import { processInfo } from '@circlet/common/system';
import { z } from 'zod';
import type { ResumeCommand } from '../membership/settings.ts';
import { STATUS_FILE, STOP_FILE } from './file-names.ts';
import { tryParseJson } from './json-file.ts';
import { STEP_TIME, type StepTime } from './step-time.ts';

/** A process on some host. Process ids are reused, so its start time identifies it too. */
export interface HostProcess {
  readonly host: string;
  readonly pid: number;
  readonly began?: string | undefined;
  /** Containers may share their host's name, but each has its own process ids. */
  readonly pidNamespace?: string | undefined;
  /** Machines may share their name too, and their first namespace is called the same. Earlier releases did not write it. */
  readonly systemId?: string | undefined;
}

/** The launcher of a `--hosts` job. Both paths are on the coordinator's host. */
export interface JobLauncher extends HostProcess {
  /** When the user started it, in ISO 8601. */
  readonly startedAt: string;
  /** The job's folder for logs. A file named `stop` in it ends the launcher too. */
  readonly folder: string;
  /** This file's modification time is the launcher's last contact. */
  readonly contactFile: string;
}

/** The content of status.json. */
export interface JobStatus {
  readonly job: string;
  /** The state that Prometheus is told, or `finishing` while the coordinator writes the last files. */
  readonly phase: string;
  /** Why the job stops or has failed. */
  readonly reason: string | null;
  /** Whether a scheduler has stopped the job, and so may start it again. */
  readonly mayBeRequeued: boolean;
  /** Whether the job has received a person's request to stop. Earlier releases did not write it. */
  readonly isAskedToStop?: boolean | undefined;
  readonly coordinator: HostProcess;
  readonly launcher: JobLauncher | null;
  /** Whether that launcher has lately been in contact with the coordinator's host. */
  readonly hasLauncher: boolean | null;
  /** Both times are in ISO 8601. */
  readonly startedAt: string;
  readonly updatedAt: string;
  /** The number of trained steps. It is null until the workers have agreed on where to begin. */
  readonly step: number | null;
  readonly totalSteps: number | null;
  readonly loss: number | null;
  /** The job's mean speed, and the time that the remaining steps take at that speed. */
  readonly imagesPerSecond: number | null;
  readonly secondsLeft: number | null;
  /** The same figures at the speed of the last minute. Earlier releases did not write them, nor `stepTime`. */
  readonly recentImagesPerSecond?: number | null | undefined;
  readonly recentSecondsLeft?: number | null | undefined;
  /** Where the time of the last minute's steps went, or that of the whole run's once the job has ended. */
  readonly stepTime?: StepTime | null | undefined;
  readonly stepTimeSpan?: 'recent' | 'all jobs' | undefined;
  /** The latest scores on the `validation` classes, the `verification` sets and the `held-out` classes. */
  readonly scores: readonly {
    on: string;
    step: number;
    values: Readonly<Record<string, number | null>>;
    leftOutQueries?: number | undefined;
  }[];
  /** The number of connected workers of each host that has had one. */
  readonly hosts: readonly { name: string; workers: number }[];
  /** The number of workers that the run should have, and how many of them it lacks. Earlier releases did not write it. */
  readonly workers?: { readonly wanted: number; readonly missing: number } | undefined;
  /** Why the job cannot save its checkpoints or its model at present. Earlier releases did not write it. */
  readonly saveFailure?: string | null | undefined;
  readonly dashboard: string | null;
  /** The run's folder on the coordinator's host, and its `s3://` URL if it has one. */
  readonly folder: string;
  readonly url: string | null;
  readonly resumeCommand: ResumeCommand | null;
}

/** The content of the stop file. Only the job that it names obeys it. */
export interface StopRequest {
  readonly job: string;
  readonly reason: string;
  /** The folder of the run that continues this one, if that is why the job must not go on. */
  readonly resumedIn?: string | undefined;
}

const PROCESS = {
  host: z.string(),
  pid: z.int().positive(),
  began: z.string().optional(),
  pidNamespace: z.string().optional(),
  systemId: z.string().optional(),
};
const FIGURE = z.number().nullable();

const JOB_STATUS = z.object({
  job: z.string(),
  phase: z.string(),
  reason: z.string().nullable(),
  mayBeRequeued: z.boolean(),
  isAskedToStop: z.boolean().optional(),
  coordinator: z.object(PROCESS),
  launcher: z.object({ ...PROCESS, startedAt: z.string(), folder: z.string(), contactFile: z.string() }).nullable(),
  hasLauncher: z.boolean().nullable(),
  startedAt: z.iso.datetime(),
  updatedAt: z.iso.datetime(),
  step: FIGURE,
  totalSteps: FIGURE,
  loss: FIGURE,
  imagesPerSecond: FIGURE,
  secondsLeft: FIGURE,
  recentImagesPerSecond: FIGURE.optional(),
  recentSecondsLeft: FIGURE.optional(),
  stepTime: STEP_TIME.nullable().optional(),
  stepTimeSpan: z.enum(['recent', 'all jobs']).optional(),
  scores: z.array(
    z.object({
      on: z.string(),
      step: z.number(),
      values: z.record(z.string(), FIGURE),
      leftOutQueries: z.number().optional(),
    }),
  ),
  hosts: z.array(z.object({ name: z.string(), workers: z.number() })),
  workers: z.object({ wanted: z.number(), missing: z.number() }).optional(),
  saveFailure: z.string().nullable().optional(),
  dashboard: z.string().nullable(),
  folder: z.string(),
  url: z.string().nullable(),
  resumeCommand: z
    .object({
      line: z.string(),
      isInPlace: z.boolean(),
      plugins: z.array(z.string()).exactOptional(),
      how: z.string().exactOptional(),
    })
    .nullable(),
});

const STOP_REQUEST = z.object({ job: z.string(), reason: z.string(), resumedIn: z.string().optional() });

/** Returns null unless the text is a whole status. */
export function parseStatus(text: string | null): JobStatus | null {
  return JOB_STATUS.safeParse(tryParseJson(text ?? '')).data ?? null;
}

/** Returns null unless the text is a request that names this job. */
export function parseStopRequest(text: string | null, job: string | undefined): StopRequest | null {
  const request = STOP_REQUEST.safeParse(tryParseJson(text ?? '')).data;
  return request !== undefined && request.job === job ? request : null;
}

export function thisProcess(): HostProcess {
  return {
    host: hostname(),
    pid: process.pid,
    began: processInfo(process.pid)?.began,
    pidNamespace: ownPidNamespace(),
    systemId: ownSystemIds()[0],
  };
}

/** Returns this machine's lasting ID, hashed as machine-id(5) asks, and then the form that older status files have. */
export function ownSystemIds(): [current: string, older: string] {
  const id = readOrEmpty('/etc/machine-id').trim();
  return [createHmac('sha256', id).update('circlet status').digest('hex').slice(0, 16), id.slice(0, 8)];
}

/** Returns undefined outside Linux. */
export function ownPidNamespace(): string | undefined {
  try {
    return readlinkSync('/proc/self/ns/pid');
  } catch {
    return undefined;
  }
}

export function readStatus(folder: string, name: string = STATUS_FILE): JobStatus | null {
  return parseStatus(readIfPresent(join(folder, name)));
}

export function readStopRequest(folder: string, job: string | undefined): StopRequest | null {
  return parseStopRequest(readIfPresent(join(folder, STOP_FILE)), job);
}

/** Returns null if the file is missing or cannot be read. */
export function readIfPresent(file: string): string | null {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return null;
  }
}

/** A coordinator or a launcher that has given no sign of life for this long counts as silent. */
export const SILENCE_MS = 30_000;

/** Returns the time since a file was last modified, or null if it cannot be found. */
export function ageOfFileMs(file: string): number | null {
  try {
    return ageOfMs(statSync(file).mtimeMs);
  } catch {
    return null;
  }
}
