// A scheduler or a login sets limits on each process. Libraries report them in their own words, or abort without any.
import type { ChildProcess } from 'node:child_process';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { formatBytes } from '../format.ts';
import { readOrEmpty } from '../text-file.ts';

/** A limit that is set on this process. */
export interface ResourceLimit {
  /** The command or file that sets it, such as `ulimit -v`. */
  readonly name: string;
  readonly value: number;
  /** Whether a small run on a large host may reach it. */
  readonly isTight: boolean;
  /** A sentence without a full stop, such as "ulimit -t limits the CPU time of a process to 60 s". */
  readonly text: string;
}

interface LimitKind {
  readonly read: () => number;
  readonly describe: (value: number) => string;
  readonly tightBelow: number;
  /** Matches the errors that this limit can cause. */
  readonly symptoms: RegExp;
}

const NO_THREAD =
  /EAGAIN|pthread_create|thread_create|creat\w+ (?:a )?thread|temporarily unavailable|WORKER_INIT_FAILED/;
/** A thread needs memory for its stack. */
const NO_MEMORY = new RegExp(`ENOMEM|out of memory|\\bOOM\\b|alloc|failed to map|${NO_THREAD.source}`, 'i');
/** Native code often answers a refused request by crashing, which points to no limit in particular. */
const CRASH = /SIG(?:ABRT|SEGV|TRAP|ILL|BUS)/;

const KINDS: Readonly<Record<string, LimitKind>> = {
  'ulimit -v': {
    read: () => softLimit('address space'),
    describe: (bytes) => `the address space (virtual memory) of a process to ${formatBytes(bytes)}`,
    tightBelow: 8e9,
    symptoms: NO_MEMORY,
  },
  'ulimit -d': {
    read: () => softLimit('data size'),
    describe: (bytes) => `the memory of a process to ${formatBytes(bytes)}`,
    tightBelow: 4e9,
    symptoms: NO_MEMORY,
  },
  'ulimit -u': {
    read: () => softLimit('processes'),
    describe: (count) => `all your processes together to ${count} threads`,
    tightBelow: 1_024,
    symptoms: NO_THREAD,
  },
  'pids.max': {
    read: cgroupThreadLimit,
    describe: (count) => `the cgroup of this job or container to ${count} threads`,
    tightBelow: 1_024,
    symptoms: NO_THREAD,
  },
  'ulimit -n': {
    read: () => softLimit('open files'),
    describe: (count) => `a process to ${count} open files and sockets`,
    tightBelow: 256,
    symptoms: /EMFILE|Too many open file/i,
  },
  'ulimit -f': {
    read: () => softLimit('file size'),
    describe: (bytes) => `the size of a file, such as a checkpoint, to ${formatBytes(bytes)}`,
    tightBelow: 1e9,
    symptoms: /EFBIG|SIGXFSZ|File too large/i,
  },
  'ulimit -t': {
    read: () => softLimit('cpu time'),
    describe: (seconds) => `the CPU time of a process to ${seconds} s`,
    tightBelow: Infinity,
    symptoms: /SIGXCPU|SIGKILL/,
  },
};

export const RAISE_LIMIT = 'raise the limit, or ask your scheduler or administrator for more';

let limits: readonly ResourceLimit[] | undefined;

/** Lists the limits of this process, on Linux. They are read once, because a process at a limit may not open a file. */
export function resourceLimits(): readonly ResourceLimit[] {
  return (limits ??= Object.entries(KINDS).flatMap(([name, { read, describe, tightBelow }]) => {
    const value = read();
    if (value === Infinity) return [];
    return [{ name, value, isTight: value < tightBelow, text: `${name} limits ${describe(value)}` }];
  }));
}

/**
 * Adds the limits that may have caused an error to its message, unless it names them already.
 *
 * @param output - The last lines of the process that has failed.
 */
export function withLimits(message: string, output: readonly string[] = []): string {
  const evidence = [message, ...output].join('\n');
  const suspects = resourceLimits().filter(({ name, isTight }) => {
    const { symptoms } = KINDS[name] as LimitKind;
    const mayCrash = isTight || symptoms === NO_MEMORY;
    return !message.includes(name) && (symptoms.test(evidence) || (mayCrash && CRASH.test(evidence)));
  });
  const tight = suspects.filter(({ isTight }) => isTight);
  const texts = (tight.length > 0 ? tight : suspects).map(({ text }) => text);
  if (texts.length === 0 || message.includes(RAISE_LIMIT)) return message;
  return `${message} (a limit on ${hostname()} may be the cause: ${texts.join(', and ')}; ${RAISE_LIMIT})`;
}

/** Node creates this many threads before it runs any code. */
const FIRST_THREADS = 6;
const START_MS = 20_000;

/** Aborts a new Node process that a limit has denied its first threads. It would wait for them forever, without a word. */
export function abortIfOutOfThreads(child: ChildProcess): void {
  const isLimited = resourceLimits().some(({ name, isTight }) => isTight && KINDS[name]?.symptoms === NO_THREAD);
  if (!isLimited || process.env['NODE_OPTIONS']?.includes('v8-pool-size') === true) return;
  setTimeout(() => {
    const numThreads = Number(/^Threads:\s+(\d+)/m.exec(readOrEmpty(`/proc/${child.pid ?? 0}/status`))?.[1]);
    // A process with one thread is still being loaded from its disk.
    if (numThreads > 1 && numThreads < FIRST_THREADS) child.kill('SIGABRT');
  }, START_MS).unref();
}

function softLimit(row: string): number {
  return Number(new RegExp(`^Max ${row} +(\\d+)`, 'm').exec(readOrEmpty('/proc/self/limits'))?.[1] ?? Infinity);
}

/** Returns the lowest limit of this process's cgroup and its ancestors, in version 1 or 2 of cgroups. */
function cgroupThreadLimit(): number {
  let lowest = Infinity;
  for (const [, controller = '', path = ''] of readOrEmpty('/proc/self/cgroup').matchAll(/^\d+:(pids|):(.*)$/gm)) {
    const mount = join('/sys/fs/cgroup', controller);
    for (let folder = join(mount, path); folder.startsWith(mount); folder = dirname(folder)) {
      lowest = Math.min(lowest, Number(readOrEmpty(join(folder, 'pids.max'))) || Infinity);
    }
  }
  return lowest;
}
