import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { EXIT, POOL_THREADS, programPath, UsageError } from '@circlet/common';
import type { Caller } from '../caller.ts';
import { RunFailedError } from '../errors.ts';
import { localModel } from '../storage/download-run.ts';
import { ensureTensorflow } from './ensure-tensorflow.ts';

type FlagValue = string | number | boolean | undefined;

/** What ends this program, and what it has started with it. */
export const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Runs a command that needs TensorFlow, which this program never loads, in a worker process. Its output appears here, or reaches the
 * caller as events. A signal ends it at once, because it has nothing to save.
 *
 * @param given - The command's flags in camel case. A model in object storage is downloaded first.
 * @param what - A verb for the message about a crash, such as `scores`.
 * @returns The exit code.
 * @throws RunFailedError when the process crashed
 */
export async function runInWorker(command: string, given: object, what: string, caller?: Caller): Promise<number> {
  const flags = await prepareWorker(given, caller);
  return caller === undefined ? runAttached(command, flags, what, 'SIGKILL') : runForCaller(command, flags, caller);
}

/** Runs a server as {@link runInWorker} runs a command, but a signal lets it finish its requests. */
export async function serveInWorker(command: string, given: object): Promise<number> {
  return runAttached(command, await prepareWorker(given), 'serves', 'SIGTERM');
}

/** Installs TensorFlow and downloads the model if need be. Returns the flags with the local model. */
async function prepareWorker(given: object, caller?: Caller): Promise<object> {
  const { model } = given as { readonly model?: string };
  const flags = model === undefined ? given : { ...given, model: await localModel(model) };
  await ensureTensorflow((flags as { readonly device?: string }).device, caller);
  return flags;
}

async function runAttached(command: string, flags: object, what: string, stopSignal: NodeJS.Signals): Promise<number> {
  const child = spawnWorker(command, flags, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  let isInterrupted = false;
  const onSignal = (): void => {
    isInterrupted = true;
    child.kill(stopSignal);
  };
  SIGNALS.forEach((signal) => process.on(signal, onSignal));
  const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals | null];
  SIGNALS.forEach((name) => process.off(name, onSignal));
  if (code !== null) return code;
  // A terminal signals both processes, and the worker may be first.
  if (isInterrupted || SIGNALS.some((name) => name === signal)) return EXIT.INTERRUPTED;
  throw new RunFailedError(
    `the process that ${what} was killed by ${signal}. Check whether the host ran out of memory.`,
  );
}

/** A worker process sends its progress, and the error that ends it, over the IPC channel. */
type WorkerMessage =
  { readonly numDone: number } | { readonly error: { readonly code?: string; readonly message: string } };

async function runForCaller(command: string, flags: object, { signal, emit }: Caller): Promise<number> {
  signal.throwIfAborted();
  const child = spawnWorker(command, { ...flags, json: true }, { stdio: ['ignore', 'pipe', 'pipe', 'ipc'] });
  const abort = (): boolean => child.kill('SIGKILL');
  signal.addEventListener('abort', abort);
  let failure: Error | undefined;
  child.on('message', (message: WorkerMessage) => {
    if ('error' in message) failure = Object.assign(new Error(), message.error);
    else emit('progress', message);
  });
  try {
    const [output] = await Promise.all([text(child.stdout as Readable), mustEndWell(child)]);
    const lines = output.trimEnd().split('\n');
    emit('result', { ...(JSON.parse(lines.pop() ?? '') as object), notes: lines });
    return EXIT.OK;
  } catch (error) {
    signal.throwIfAborted();
    throw failure ?? error;
  } finally {
    signal.removeEventListener('abort', abort);
  }
}

/** Starts the worker's program with a command. @param env beside this program's own */
export function spawnWorker(command: string, flags: object, { env = {}, ...options }: SpawnOptions): ChildProcess {
  return spawn(process.execPath, [programPath('worker'), command, ...argumentsOf(flags)], {
    ...options,
    env: { ...process.env, UV_THREADPOOL_SIZE: String(POOL_THREADS), ...env },
  });
}

/**
 * Waits for the end of a worker process whose errors are piped to this one.
 * @throws UsageError, RunFailedError with the reason in one line
 */
export async function mustEndWell(child: ChildProcess): Promise<void> {
  let lastWords = 'its process exited without an error message';
  createInterface({ input: child.stderr as Readable }).on('line', (text) => {
    // Of a stack the error alone.
    if (/^\S/.test(text)) lastWords = text;
  });
  const [code, killedBy] = (await once(child, 'close')) as [number | null, NodeJS.Signals | null];
  if (killedBy !== null)
    throw new RunFailedError(`its process was killed by ${killedBy}. Check whether the host ran out of memory.`);
  if (code === EXIT.USAGE) throw new UsageError(lastWords);
  if (code !== EXIT.OK) throw new RunFailedError(lastWords);
}

/** Spells flags as arguments: `{ maxBroken: 3, json: true }` becomes `--max-broken=3 --json`. An array repeats its flag. */
export function argumentsOf(flags: object): string[] {
  return Object.entries(flags as Readonly<Record<string, FlagValue | FlagValue[]>>).flatMap(([name, values]) => {
    const flag = `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
    const given = [values].flat().filter((value) => value !== undefined && value !== false);
    return given.map((value) => (value === true ? flag : `${flag}=${value}`));
  });
}
