// No JavaScript runs after a fatal signal, so a worker writes down what it does before it does it. Its parent opens a
// file without a name, the worker inherits it and overwrites its one line, and the parent reads that line after a crash.
import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { childEnvironment } from './node-children.ts';
import { STOP_SIGNALS } from './signals.ts';
import { abortIfOutOfThreads, cLibrary, faultOfExitCode, HAS_PROC } from './system/index.ts';

/** What a process was doing. A call is a C function with its subject, such as `TFE_Execute(MatMul)`. */
interface Activity {
  readonly phase: string;
  /** The training step, or 0. */
  readonly step: number;
  /** The native call that began last. It is empty before the first. */
  readonly lastCall: string;
  /** The native calls that had not returned, oldest first. */
  readonly runningCalls: readonly string[];
}

/** The evidence of a process that a signal has killed. */
export interface Crash extends Activity {
  readonly pid: number;
  readonly signal: string;
}

/** Tells a child which of its file descriptors is the record. */
const FD_VARIABLE = 'CIRCLET_CRASH_RECORD_FD';
const MAX_BYTES = 16_384;
const STARTING: Activity = { phase: 'starting', step: 0, lastCall: '', runningCalls: [] };

/** With these signals the fault lies in the process itself. The others come from outside. */
const FAULTS = ['SIGSEGV', 'SIGABRT', 'SIGBUS', 'SIGILL', 'SIGFPE', 'SIGTRAP', 'SIGSYS'];

let recordDescriptor: number | null = null;
const activity = { ...STARTING, runningCalls: [] as string[] };

/** Starts to record this process's activity, if its parent has asked for that. */
export function startCrashRecord(): void {
  if (process.env[FD_VARIABLE] !== undefined) recordDescriptor = Number(process.env[FD_VARIABLE]);
  // This process's own children do not inherit the descriptor.
  delete process.env[FD_VARIABLE];
}

/** Empties the record, so that a signal that this process sends itself does not count as a crash. */
export function stopCrashRecord(): void {
  write(null);
  recordDescriptor = null;
}

/** Records the phase that this process enters. */
export function recordPhase(phase: string, step: number = 0): void {
  activity.phase = phase;
  activity.step = step;
  write(activity);
}

/** Records that a native call begins, and returns the function that records its end. */
export function recordCall(call: string): () => void {
  activity.lastCall = call;
  activity.runningCalls.push(call);
  write(activity);
  return () => {
    activity.runningCalls.splice(activity.runningCalls.indexOf(call), 1);
    write(activity);
  };
}

function write(value: Activity | null): void {
  if (recordDescriptor === null) return;
  try {
    writeSync(recordDescriptor, `${JSON.stringify(value)}\n`, 0);
  } catch {
    // A full disk must not end the work.
    recordDescriptor = null;
  }
}

/** A child process whose `crash` is set from its `exit` event on, unless it exited or was asked to stop. */
export type RecordedProcess = ChildProcess & { readonly crash: Crash | null };

export type RecordedSpawnOptions = SpawnOptions & {
  readonly stdio: Exclude<SpawnOptions['stdio'], string | undefined>;
};

/** Starts a program that calls {@link startCrashRecord}. Without a writable folder, a crash has only its signal. */
export function spawnRecorded(
  command: string,
  args: readonly string[],
  options: RecordedSpawnOptions,
): RecordedProcess {
  const { stdio } = options;
  const env = childEnvironment(options.env);
  const file = openNameless();
  // An entry's index in `stdio` is its descriptor in the child.
  const inherited =
    file === null ? { env } : { stdio: [...stdio, file], env: { ...env, [FD_VARIABLE]: String(stdio.length) } };
  const child = Object.assign(spawn(command, args, { ...options, ...inherited }), { crash: null as Crash | null });
  abortIfOutOfThreads(child);
  // A child without a pid failed to start, and emits no `exit`.
  if (child.pid === undefined && file !== null) closeSync(file);
  child.once('exit', (code, exitSignal) => {
    const signal = exitSignal ?? faultOfExitCode(code);
    const lastActivity = file === null ? { ...STARTING, phase: 'unknown' } : readAndClose(file);
    // The activity is null if the child has called `stopCrashRecord`.
    if (signal === null || lastActivity === null || STOP_SIGNALS.some((stop) => stop === signal)) return;
    child.crash = { pid: child.pid ?? 0, signal, ...lastActivity };
  });
  return child;
}

/** Opens a file that a child can inherit, and of which nothing remains. Returns null if no folder is writable. */
export function openNameless(): number | null {
  // Linux keeps /dev/shm in memory, so a write never waits for a disk.
  for (const folder of ['/dev/shm', tmpdir()]) {
    try {
      const path = join(folder, `crash-record-${randomUUID()}`);
      const file = openSync(path, 'wx+', 0o600);
      unlinkSync(path);
      return file;
    } catch {
      // The next folder may be writable.
    }
  }
  return null;
}

const MFD_CLOEXEC = 1;

/** Works like {@link openNameless} for much data. On Linux it takes no room in /dev/shm, of which a container has 64 MB. */
export function openMemoryFile(label: string): number | null {
  if ('deno' in process.versions) return null; // Deno cannot share such a file with a child.
  const create = HAS_PROC ? cLibrary().func('int memfd_create(const char *name, unsigned int flags)') : undefined;
  const file = (create?.(label, MFD_CLOEXEC) as number | undefined) ?? -1;
  return file >= 0 ? file : openNameless();
}

function readAndClose(file: number): Activity | null {
  try {
    const bytes = Buffer.alloc(MAX_BYTES);
    // The rest of an earlier, longer line may follow the first.
    const [line = ''] = bytes.toString('utf8', 0, readSync(file, bytes, 0, MAX_BYTES, 0)).split('\n');
    return JSON.parse(line) as Activity | null;
  } catch {
    return STARTING;
  } finally {
    closeSync(file);
  }
}

/** Returns whether native code caused a crash, as opposed to the kernel's OOM killer or a user's `kill -9`. */
export function isNativeFault({ signal }: Crash): boolean {
  return FAULTS.includes(signal);
}

function describeCalls({ lastCall, runningCalls }: Activity): string {
  if (runningCalls.length > 0) return `during ${[...new Set(runningCalls)].join(' and ')}`;
  return lastCall === '' ? 'before any call to TensorFlow' : `after ${lastCall} had returned`;
}

/** Completes a sentence such as "rank 1 …" with the signal and the phase, and with the native calls if they may be at fault. */
export function describeCrash(crash: Crash): string {
  const { signal, phase } = crash;
  if (!isNativeFault(crash)) return `was killed by ${signal} in the phase '${phase}'`;
  return `crashed with ${signal} (in the phase '${phase}', ${describeCalls(crash)})`;
}
