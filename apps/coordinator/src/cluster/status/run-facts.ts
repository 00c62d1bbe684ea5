import { existsSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { isRecord, messageOf, UsageError } from '@circlet/common';
import { ageOfMs } from '@circlet/common/internal';
import { processInfo } from '@circlet/common/system';
import { LOCK_FILE, RENDEZVOUS_FILE, STATUS_FILE, STOP_FILE } from '../run-folder/file-names.ts';
import { tryParseJson } from '../run-folder/json-file.ts';
import {
  ageOfFileMs,
  type HostProcess,
  type JobLauncher,
  type JobStatus,
  ownPidNamespace,
  ownSystemIds,
  readIfPresent,
  readStatus,
  readStopRequest,
  SILENCE_MS,
  type StopRequest,
} from '../run-folder/status-file.ts';

/** What can be observed of a run from outside its job. It is plain data, so that another host can send it. */
export interface RunFacts {
  /** It is null for a run of an earlier release, and while the first job is starting. */
  readonly status: JobStatus | null;
  /** The time since the status was written. */
  readonly ageMs: number;
  /** Whether the coordinator's process exists. Only its own host can tell, and any other has null. */
  readonly isProcessAlive: boolean | null;
  /** The process that holds the run's lock, as in `process 512 on gpu-01`, and whether it has written `status`. */
  readonly lock: { readonly holder: string; readonly isOfStatus: boolean } | null;
  /** A request that names the job of `status`. */
  readonly stopRequest: StopRequest | null;
  /** Whether the launcher of a `--hosts` job is there to restart it. It is null if that cannot be told from here. */
  readonly hasLauncher: boolean | null;
  readonly checkpoint: { readonly step: number; readonly name: string; readonly ageMs: number | null } | null;
  /** The folder that the job of `status` writes, if this one is a copy of it on the same machine. */
  readonly copyOf?: string | undefined;
  /** Without a last status, the end that the run's other files record. */
  readonly recordedEnd: RecordedEnd | null;
}

export interface RecordedEnd {
  readonly phase: 'complete' | 'stopped' | 'failed';
  readonly step: number | null;
  readonly reason: string | null;
}

/** The way to a run's files, which are on a disk, in a bucket or on another host. */
export interface RunAccess {
  /** Returns null if there is no run. */
  read(): Promise<RunFacts | null>;
  requestStop(request: StopRequest): Promise<void>;
}

export function holdsRun(folder: string): boolean {
  return [STATUS_FILE, 'run.json', LOCK_FILE, RENDEZVOUS_FILE].some((name) => existsSync(join(folder, name)));
}

/** Returns null if the folder holds no run. */
export function readRunFacts(folder: string): RunFacts | null {
  if (!holdsRun(folder)) return null;
  // The lock is read first, because a job that ends writes its last status before it releases the lock.
  const holder = lockHolder(folder);
  const waiting = holder === null ? statusOfWaitingJob(folder) : null;
  const [status, statusFile] = waiting === null ? [readStatus(folder), STATUS_FILE] : [waiting, RENDEZVOUS_FILE];
  // A job that has not begun to train may just have exited, and removed its files.
  if (status === null && !holdsRun(folder)) return null;
  const { coordinator, launcher = null } = status ?? {};
  const launcherStop = launcher === null ? null : readIfPresent(join(launcher.folder, STOP_FILE));
  const stopRequest =
    status === null || launcherStop === null ? null : { job: status.job, reason: launcherStop.trim() || 'on request' };
  // A network disk stamps the file by its server's clock. The younger age is used, in case either clock is wrong.
  const ageMs = Math.min(ageOfStatusMs(status), ageOfFileMs(join(folder, statusFile)) ?? Infinity);
  return {
    status,
    ageMs: status === null ? 0 : Math.max(0, ageMs),
    isProcessAlive: coordinator === undefined ? null : isAliveHere(coordinator),
    lock: holder === null ? null : { holder, isOfStatus: holder === processName(coordinator) },
    stopRequest: readStopRequest(folder, status?.job) ?? stopRequest,
    hasLauncher: launcher === null ? null : isInContact(launcher),
    checkpoint: newestCheckpoint(folder),
    copyOf: status !== null && !isMountOf(folder, status) && isCopy(folder, status) ? status.folder : undefined,
    recordedEnd: needsRecordedEnd(status) ? recordedEnd(readIfPresent(join(folder, 'events.jsonl'))) : null,
  };
}

/** Tells whether a folder is the mounted bucket to which a job copies its working folder. */
export function isMountOf(folder: string, { url }: JobStatus): boolean {
  return url !== null && isSameFolder(folder, url);
}

function isCopy(folder: string, { job, folder: own, updatedAt }: JobStatus): boolean {
  const original = readStatus(own);
  return original?.job === job && original.updatedAt >= updatedAt && !isSameFolder(folder, own);
}

/** Two mounts of one network disk have the same inodes, but may have different devices. */
function isSameFolder(a: string, b: string): boolean {
  const inodeOf = (folder: string): bigint | undefined =>
    statSync(folder, { bigint: true, throwIfNoEntry: false })?.ino;
  return resolve(a) === resolve(b) || inodeOf(a) === inodeOf(b);
}

/** Asks a job to stop. If its launcher is waiting to restart it, the launcher exits too. @throws UsageError */
export function writeStopRequest(folder: string, request: StopRequest): void {
  const file = join(folder, STOP_FILE);
  try {
    // Some mounted buckets rename no file. A job that finds half a request reads it again.
    rmSync(file, { force: true });
    writeFileSync(file, `${JSON.stringify(request)}\n`);
  } catch (cause) {
    throw new UsageError(
      `The stop has not arrived, because ${file} cannot be written: ${messageOf(cause)}. Run this command as the user who started the run, and check that the disk has space.`,
      { cause },
    );
  }
  const status = readStatus(folder);
  // If the launcher's folder is on another host, the job finds the request in the run's folder when it is restarted.
  if (status?.launcher == null || status.job !== request.job || request.resumedIn !== undefined) return;
  // A fetched copy names the same launcher, but is not its run.
  if (readStatus(status.folder) !== null && isSameFolder(folder, status.folder))
    tellLauncher(status.launcher.folder, request.reason);
}

/** Writes the stop file in the folder of a job on `--hosts`, and returns whether that has worked. */
export function tellLauncher(jobFolder: string, reason: string): boolean {
  try {
    writeFileSync(join(jobFolder, STOP_FILE), reason);
    return true;
  } catch {
    return false;
  }
}

/** Returns whether a process exists, or null if it belongs to another host or container, or is hidden. */
export function isAliveHere(named: HostProcess): boolean | null {
  const { host, pid, began, pidNamespace = ownPidNamespace(), systemId = ownSystemIds()[0] } = named;
  const isHere = host === hostname() && pidNamespace === ownPidNamespace() && ownSystemIds().includes(systemId);
  if (!isHere || began === undefined) return null;
  const info = processInfo(pid);
  return info === null && isOfOtherUser(pid) ? null : info?.began === began;
}

/** With `hidepid`, /proc lacks the processes of other users. A test signal still tells them from those that are gone. */
function isOfOtherUser(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

export function processName(named: HostProcess | undefined): string {
  return named === undefined ? '' : `process ${named.pid} on ${named.host}`;
}

export function ageOfStatusMs(status: JobStatus | null): number {
  return status === null ? 0 : ageOfMs(Date.parse(status.updatedAt));
}

/** A job that is killed while it writes its report has finished the run, although its status does not say so. */
export function needsRecordedEnd(status: JobStatus | null): boolean {
  return status === null || status.phase === 'finishing';
}

/** Returns how a run has ended, if the end of its events.jsonl says so. */
export function recordedEnd(events: string | null): RecordedEnd | null {
  for (const line of (events ?? '').split('\n').reverse()) {
    const fields = tryParseJson(line);
    if (!isRecord(fields)) continue;
    const { event, complete, steps, message } = fields;
    if (event === 'training') break;
    if (event === 'failed') return { phase: 'failed', step: null, reason: String(message) };
    if (event === 'ended')
      return { phase: complete === true ? 'complete' : 'stopped', step: Number(steps), reason: null };
  }
  return null;
}

/** Returns whether the launcher has lately been in contact with this host, or null if that is recorded on another one. */
export function isInContact(launcher: JobLauncher): boolean | null {
  if (isAliveHere(launcher) === false) return false;
  const ageMs = ageOfFileMs(launcher.contactFile);
  return ageMs === null ? null : ageMs < SILENCE_MS;
}

function statusOfWaitingJob(folder: string): JobStatus | null {
  const status = readStatus(folder, RENDEZVOUS_FILE);
  const ageMs = ageOfFileMs(join(folder, RENDEZVOUS_FILE)) ?? Infinity;
  return status !== null && isAliveHere(status.coordinator) !== false && ageMs < SILENCE_MS ? status : null;
}

/** Returns the first line of a lock whose holder lives, and otherwise null. */
function lockHolder(folder: string): string | null {
  const file = join(folder, LOCK_FILE);
  const [holder = '', , began] = readIfPresent(file)?.split('\n') ?? [];
  const [, pid, host] = /^process (\d+) on (.*)/.exec(holder) ?? [];
  if (host === undefined) return null;
  const { coordinator } = readStatus(folder) ?? {};
  const recorded = holder === processName(coordinator) ? coordinator : undefined;
  const isAlive =
    isAliveHere({ ...recorded, host, pid: Number(pid), began }) ?? (ageOfFileMs(file) ?? Infinity) < SILENCE_MS;
  return isAlive ? holder : null;
}

/** Lists a folder. One that is missing or cannot be read counts as empty. */
export function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

function newestCheckpoint(folder: string): RunFacts['checkpoint'] {
  const checkpoints = join(folder, 'checkpoints');
  const stepOf = (name: string): number => Number(name.slice('step-'.length));
  const [newest] = namesIn(checkpoints)
    .filter((name) => /^step-\d+$/.test(name))
    .sort((a, b) => stepOf(b) - stepOf(a));
  if (newest === undefined) return null;
  const name = `checkpoints/${newest}`;
  return { step: stepOf(newest), name, ageMs: ageOfFileMs(join(folder, name, 'state.json')) };
}
