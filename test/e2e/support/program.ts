import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { until, withDeadline } from './deadline.ts';
import { describePattern, type EventPattern, matches, parseEvents, type RunEvent } from './events.ts';

export const workspace: string = join(import.meta.dirname, '../../..');

export const entries = {
  circlet: join(workspace, 'apps/coordinator/dist/main.js'),
  worker: join(workspace, 'apps/worker/dist/main.js'),
  install: join(workspace, 'packages/runtime/tensorflow/dist/install/main.js'),
} as const;

/** In seconds. A stall of a busy machine must not count as a lost or hung worker; tests of these timeouts pass the flags. */
const GENEROUS_TIMEOUTS = { CIRCLET_HEARTBEAT_TIMEOUT: '120', CIRCLET_HANG_TIMEOUT: '120' };

/** A failed wait shows this many characters from the end of the output. */
const SHOWN_CHARACTERS = 8_000;

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * A program in a process of its own. Disposing kills it and whatever it has left behind. Every wait rejects, with the output so far, at
 * the deadline or when the program exits first.
 */
export interface RunningProgram extends AsyncDisposable {
  readonly child: ChildProcess;
  readonly pid: number;
  readonly ended: Promise<Ended>;
  /** Both streams so far, in the order of arrival: it grows at its end only, so a position in it stays where it is. */
  readonly output: string;
  /** The events so far of a program that runs with `--log-format=json`. */
  readonly log: readonly RunEvent[];
  /** Waits for the next matching event of `log`, after the one that the previous call returned. */
  logged(pattern: EventPattern): Promise<RunEvent>;
  /** Waits for the first match in the output. Use it for values such as addresses; `logged` does not depend on wording. */
  printed(pattern: RegExp): Promise<RegExpExecArray>;
  /** Writes to its standard input. */
  type(text: string): void;
  /** Processes that this program has started, itself included, and that are alive: found by their environment. Linux only. */
  processes(): LiveProcess[];
}

export interface LiveProcess {
  readonly pid: number;
  readonly command: string;
}

export interface ProgramOptions {
  readonly cwd: string;
  /** Added to this process's; undefined: taken out of it. */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/** `circlet launch …`, as a user without Nx types it. */
export function circlet(args: readonly string[], options: ProgramOptions): RunningProgram {
  return start(process.execPath, [entries.circlet, ...args], options);
}

/** The same in a terminal of so many columns; what is typed goes there. */
export function circletInTerminal(args: readonly string[], columns: number, options: ProgramOptions): RunningProgram {
  return inTerminal([process.execPath, entries.circlet, ...args], columns, options);
}

/** Any command in a terminal of its own. */
export function inTerminal(command: readonly string[], columns: number, options: ProgramOptions): RunningProgram {
  return start('python3', [join(import.meta.dirname, 'terminal.py'), String(columns), ...command], options);
}

/** `circlet-worker join …`, as `worker:join` calls it. */
export function worker(args: readonly string[], options: ProgramOptions): RunningProgram {
  return start(process.execPath, [entries.worker, ...args], options);
}

export function start(command: string, args: readonly string[], { cwd, env = {} }: ProgramOptions): RunningProgram {
  const mark = randomUUID();
  // Nx sets FORCE_COLOR for the tests; Node warns of it beside NO_COLOR.
  const { FORCE_COLOR: _color, ...inherited } = process.env;
  const child = spawn(command, args, {
    cwd,
    stdio: ['pipe', 'pipe', 'pipe'],
    env: { ...inherited, NO_COLOR: '1', ...GENEROUS_TIMEOUTS, ...env, CIRCLET_E2E_MARK: mark },
  });
  const texts = { stdout: '', stderr: '' };
  let output = '';
  const log: RunEvent[] = [];
  let [parsedLength, numConsumed] = [0, 0];
  const listeners = new Set<() => void>();
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].setEncoding('utf8').on('data', (text: string) => {
      texts[name] += text;
      output += text;
      log.push(...parseEvents(texts.stdout.slice(parsedLength)));
      parsedLength = texts.stdout.lastIndexOf('\n') + 1;
      listeners.forEach((listener) => listener());
    });
  }
  const closed = new Promise<Ended>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code, signal) => resolve({ code, signal, ...texts }));
  });
  const seen = (): string => `\`${[command, ...args].join(' ')}\` printed:\n${abridged(output)}`;
  const ended = (): Promise<Ended> => withDeadline(closed, () => `the program to exit. ${seen()}`);

  /** Resolves with the first value that `find` returns as the output grows. */
  function waitFor<T>(what: string, find: () => T | undefined): Promise<T> {
    const found = new Promise<T>((resolve, reject) => {
      const look = (): void => {
        const value = find();
        if (value === undefined) return;
        listeners.delete(look);
        resolve(value);
      };
      listeners.add(look);
      look();
      closed.then(
        ({ code, signal }) => reject(new Error(`The program exited (${code ?? signal}) before ${what}. ${seen()}`)),
        reject,
      );
    });
    return withDeadline(found, () => `${what}. ${seen()}`);
  }

  const processes = (): LiveProcess[] => markedProcesses(mark);
  return {
    child,
    pid: child.pid as number,
    get ended() {
      return ended();
    },
    get output() {
      return output;
    },
    log,
    logged: (pattern) =>
      waitFor(`the event ${describePattern(pattern)}`, () => {
        const index = log.findIndex((event, at) => at >= numConsumed && matches(event, pattern));
        if (index >= 0) numConsumed = index + 1;
        return log[index];
      }),
    printed: (pattern) => waitFor(`output that matches ${String(pattern)}`, () => pattern.exec(output) ?? undefined),
    type: (text) => void child.stdin.write(text),
    processes,
    async [Symbol.asyncDispose]() {
      // The program goes first, so that it cannot restart the workers.
      child.kill('SIGKILL');
      for (const { pid } of processes()) kill(pid);
      await ended();
    },
  };
}

/** Returns the end of a program's output. Of the events that a training repeats, only the last one of each kind is kept. */
export function abridged(output: string): string {
  const lines = output.split('\n');
  const repeatedKinds = lines.map((line) => /"event":"(step|checkpoint saved|evaluation)"\}$/.exec(line)?.[1]);
  const isKept = (kind: string | undefined, index: number): boolean =>
    kind === undefined || !repeatedKinds.includes(kind, index + 1);
  return lines
    .filter((_line, index) => isKept(repeatedKinds[index], index))
    .join('\n')
    .slice(-SHOWN_CHARACTERS);
}

/** Waits until all processes that a program has started have exited. */
export async function untilAllGone(program: RunningProgram): Promise<void> {
  await until('all processes to exit', program.processes, (left) => left.length === 0, 50);
}

export function kill(pid: number, signal: NodeJS.Signals = 'SIGKILL'): void {
  try {
    process.kill(pid, signal);
  } catch {
    // It has ended.
  }
}

/** Names of shared memory on this host. Linux only: none elsewhere. */
export function sharedMemory(): string[] {
  return existsSync('/dev/shm') ? readdirSync('/dev/shm') : [];
}

/** Fails if shared memory has a name that it did not have `before`. It waits, because another test may be using such a name. */
export async function expectNoNewSharedMemory(before: readonly string[]): Promise<void> {
  const added = (): string[] => sharedMemory().filter((name) => !before.includes(name));
  await until('new shared memory to disappear', added, (names) => names.length === 0);
}

function markedProcesses(mark: string): LiveProcess[] {
  if (!existsSync('/proc/self/environ')) return [];
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap((name) => {
      try {
        const isZombie = /\) Z /.test(readFileSync(`/proc/${name}/stat`, 'latin1'));
        const isMarked = readFileSync(`/proc/${name}/environ`, 'latin1').includes(mark);
        const command = readFileSync(`/proc/${name}/cmdline`, 'utf8').split('\0').join(' ').trim();
        return isMarked && !isZombie ? [{ pid: Number(name), command }] : [];
      } catch {
        return []; // It has just ended.
      }
    });
}
