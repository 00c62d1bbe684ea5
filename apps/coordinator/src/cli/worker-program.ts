import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { EXIT, POOL_THREADS, programPath, UsageError } from '@circlet/common';
import { RunFailedError } from '../errors.ts';
import { ensureTensorflow } from './ensure-tensorflow.ts';

type FlagValue = string | boolean | undefined;

/** What ends this program, and what it has started with it. */
export const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Has a worker process do what needs TensorFlow, which this program never loads. What it prints comes out here. A signal ends both at
 * once: nothing of it must be saved.
 *
 * @param flags as commander has them; they go on under the names that they have there
 * @param what it does, for the sentence about its end: `scores`
 * @returns its exit code
 * @throws RunFailedError when it crashed
 */
export async function runInWorker(command: string, flags: object, what: string): Promise<number> {
  await ensureTensorflow((flags as { readonly device?: string }).device);
  const child = spawnWorker(command, flags, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  let isInterrupted = false;
  const onSignal = (): void => {
    isInterrupted = true;
    child.kill('SIGKILL');
  };
  SIGNALS.forEach((signal) => process.on(signal, onSignal));
  return new Promise((resolve, reject) => {
    child.on('exit', (code, signal) => {
      SIGNALS.forEach((name) => process.off(name, onSignal));
      // A terminal tells both of them, and the worker may be first.
      const isAsked = isInterrupted || SIGNALS.some((name) => name === signal);
      if (code !== null) resolve(code);
      else if (isAsked) resolve(EXIT.INTERRUPTED);
      else reject(new RunFailedError(`the process that ${what} was killed by ${signal}; is memory exhausted?`));
    });
  });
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
  let lastWords = 'its process ended without a word';
  createInterface({ input: child.stderr as Readable }).on('line', (text) => {
    // Of a stack the error alone.
    if (/^\S/.test(text)) lastWords = text;
  });
  const [code, killedBy] = (await once(child, 'close')) as [number | null, NodeJS.Signals | null];
  if (killedBy !== null) throw new RunFailedError(`its process was killed by ${killedBy}; is memory exhausted?`);
  if (code === EXIT.USAGE) throw new UsageError(lastWords);
  if (code !== EXIT.OK) throw new RunFailedError(lastWords);
}

/** `{ maxBroken: '3', json: true }` → `--max-broken=3 --json`. */
function argumentsOf(flags: object): string[] {
  return Object.entries(flags as Readonly<Record<string, FlagValue>>).flatMap(([name, value]) => {
    const flag = `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
    if (value === undefined || value === false) return [];
    return [value === true ? flag : `${flag}=${value}`];
  });
}
