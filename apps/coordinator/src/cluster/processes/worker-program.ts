import type { ChildProcess } from 'node:child_process';
import { addAbortListener, once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import {
  describeCrash,
  isNativeFault,
  POOL_THREADS,
  NOTE_PREFIX,
  programPath,
  type RecordedProcess,
  type RecordedSpawnOptions,
  spawnRecorded,
} from '@circlet/common';
import { type CrashOutput, crashOutput } from '@circlet/common/internal';
import { forwardSignal, withLimits } from '@circlet/common/system';
import {
  AWAIT_REQUEST,
  type TaskName,
  type TaskOptions,
  type TaskProgress,
  type TaskReply,
  type TaskResult,
} from '@circlet/worker/tasks';
import { RunFailedError } from '../../errors.ts';

/** How the caller follows and stops a task: a command such as `embed` or `evaluate` that runs in a worker process. */
export interface TaskContext {
  readonly signal: AbortSignal;
  /** Receives each line that the task prints for people. */
  readonly onLine?: (text: string) => void;
  readonly onProgress?: (progress: TaskProgress) => void;
  /** Lets the worker write its warnings and its progress line to this process's standard error. */
  readonly sharesStderr?: boolean;
}

interface ProcessOptions extends RecordedSpawnOptions {
  /** Arguments that only tell the workers apart in `ps`, where every user of the host can read them. */
  readonly label?: readonly string[];
}

/** An error of a worker process, with the name, code and stack that it had there. */
export class TaskError extends Error {
  declare readonly exitCode: number;
}

/** A task's worker process has ended without an answer. */
export class TaskCrashedError extends RunFailedError {
  declare readonly lastLines: readonly string[];
}

/** Makes glibc ask for transparent huge pages, with which the CPU's kernels miss the address cache (TLB) less often. */
const HUGE_PAGES = 'glibc.malloc.hugetlb=1';

/** Starts a worker process and sends it its task. `stdio` must include an IPC channel. */
export function startWorker<Name extends TaskName>(
  name: Name,
  options: TaskOptions<Name>,
  { label = [], env = process.env, ...rest }: ProcessOptions,
): RecordedProcess {
  const child = spawnRecorded(process.execPath, [programPath('worker'), name, ...label, AWAIT_REQUEST], {
    ...rest,
    windowsHide: true,
    env: { ...env, GLIBC_TUNABLES: env['GLIBC_TUNABLES'] ?? HUGE_PAGES, UV_THREADPOOL_SIZE: String(POOL_THREADS) },
  });
  // Sending fails only if the process has ended, which its own events report.
  if (child.connected) child.send({ name, options }, () => undefined);
  return child;
}

/**
 * Runs a task in a worker process, because this process never loads TensorFlow, and returns its result.
 *
 * @throws TaskError, TaskCrashedError if the process crashed, or the reason of the aborted signal
 */
export async function runInWorker<Name extends TaskName>(
  name: Name,
  options: TaskOptions<Name>,
  { signal, onLine, onProgress, sharesStderr = false }: TaskContext,
  spawnOptions: Pick<ProcessOptions, 'label' | 'env' | 'detached'> = {},
): Promise<TaskResult<Name>> {
  signal.throwIfAborted();
  const child = startWorker(name, options, {
    ...spawnOptions,
    stdio: ['ignore', 'pipe', sharesStderr ? 'inherit' : 'pipe', 'ipc'],
  });
  // On an abort, the API server may finish its requests. The other tasks have nothing to save, so they are killed.
  using _abort = addAbortListener(signal, () =>
    name === 'api' ? forwardSignal(child, 'SIGTERM') : child.kill('SIGKILL'),
  );
  createInterface({ input: child.stdout as Readable }).on('line', (text) => onLine?.(text));
  const output = watchStderr(child, (text) => text.startsWith(NOTE_PREFIX) && onLine?.(text));
  const replies: TaskReply<Name>[] = [];
  child.on('message', (reply: TaskReply<Name>) =>
    reply.kind === 'progress' ? onProgress?.(reply.progress) : replies.push(reply),
  );
  await once(child, 'close');
  const [reply] = replies;
  if (reply?.kind === 'result') return reply.result;
  if (reply?.kind === 'error') throw Object.assign(new TaskError(), reply.error);
  signal.throwIfAborted();
  const message = withLimits(`the worker process of ${name} ${howItEnded(child, output)}`, output.lastLines);
  throw Object.assign(new TaskCrashedError(message, { cause: child.signalCode }), { lastLines: output.lastLines });
}

/** Collects a process's standard error. `onLine` gets the lines that are neither indented nor part of a stack trace. */
export function watchStderr({ stderr }: ChildProcess, onLine?: (text: string) => void): CrashOutput {
  const output = crashOutput();
  if (stderr != null) {
    createInterface({ input: stderr }).on('line', (text) => {
      if (output.add(text) && isUnindented(text)) onLine?.(text);
    });
  }
  return output;
}

function isUnindented(line: string): boolean {
  return /^\S/.test(line);
}

/** Completes a sentence about a process that has ended without an answer. */
export function howItEnded({ exitCode, signalCode, crash, stderr }: RecordedProcess, output: CrashOutput): string {
  const lastLine = output.fatalLine ?? output.lastLines.findLast(isUnindented) ?? '';
  if (signalCode === null && crash === null) return `exited with code ${exitCode}. ${lastLine}`.trimEnd();
  if (crash === null) return `was killed by ${signalCode}.`;
  const how = describeCrash(crash);
  // The kernel's OOM killer sends SIGKILL.
  if (!isNativeFault(crash)) return `${how}. Check whether the host ran out of memory.`;
  if (output.fatalLine !== undefined) return `${how} saying "${output.fatalLine}"`;
  if (crash.signal !== 'SIGABRT') return `${how}. Run the command again, and report it if the crash repeats.`;
  // A library prints why it aborts. If it has not, the cause is most often a failed allocation.
  if (stderr === null) return `${how}. If no line above says why, check whether the host ran out of memory.`;
  return `${how}. Check whether the host ran out of memory. ${lastLine}`.trimEnd();
}
