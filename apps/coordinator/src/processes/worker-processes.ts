import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { POOL_THREADS, programPath, WORKER_PIPES } from '@circlet/common';
import { LESS_MEMORY } from '@circlet/recipe';
import { gpuEnvironment } from '@circlet/tensorflow/hardware';
import type { ProcessTree } from './process-tree.ts';

/** A worker's process on this host, recognised again by when it began: numbers are reused. */
export interface StartedProcess {
  readonly slot: number;
  readonly pid: number;
  readonly began: string;
}

export interface LocalWorkers {
  /** Of each. */
  readonly threads: number;
  readonly gpus: readonly string[];
  /** TensorFlow's own log is shown. */
  readonly verbose: boolean;
  /** How many of the workers run in this task, if the job has other tasks too. */
  readonly numOwn?: number;
}

/** Local workers, one for each slot: started together, ended together. */
export interface WorkerProcesses {
  /** Those that run now, for a successor. */
  readonly started: readonly StartedProcess[];
  /** Resolves when all have exited. */
  ended(): Promise<void>;
  /** Ends what is left of a slot's worker, and starts another one. */
  restart(slot: number): void;
  /** Ends them and what they started, now. */
  kill(): void;
}

export interface WorkerProcessesOptions {
  readonly numWorkers: number;
  /** The slot of the first worker. Default: 0. */
  readonly firstSlot?: number;
  /** Whether the workers ignore signals and end with this process. Default: they wait for a coordinator's successor. */
  readonly isSupervised?: boolean;
  readonly coordinatorAddress: string;
  readonly threads: number;
  /** Entries for CUDA_VISIBLE_DEVICES, one worker each; empty: CPU. */
  readonly gpus: readonly string[];
  /** The plugin files that each worker loads. */
  readonly plugins?: readonly string[] | undefined;
  /** TensorFlow's own log. */
  readonly verbose: boolean;
  readonly environment: NodeJS.ProcessEnv;
  /** What a worker needs in order to join; null: nothing. */
  readonly joinToken: () => string | null;
  /** How long a worker looks for its coordinator. */
  readonly patienceMs: number;
  /** The run's peer timeout. A worker that is started without it has to connect a second time once it has learnt it. */
  readonly peerTimeoutMs?: number;
  readonly tree: ProcessTree;
  /** Those of a coordinator whose place this one takes: they are watched, and none is started. Absent: all are. */
  readonly adopted?: readonly StartedProcess[];
}

export interface WorkerProcessesHandlers {
  /** A worker ended; `how` completes the sentence "rank 1 …". Of what it printed, or what else there is to say, the last lines. */
  exited(slot: number, how: string, bySignal: boolean, lastLines: readonly string[]): void;
  /** A line that a worker printed (its log goes through the control connection; this is what libraries print). */
  line(slot: number, text: string): void;
}

/** How soon the end of a process that this one has not started is seen; its connection's is seen at once. */
const LOOK_MS = 250;

/** By which V8, C++ and libraries in C end their own process. */
const CRASHES: readonly NodeJS.Signals[] = ['SIGABRT', 'SIGTRAP', 'SIGILL'];

/** The kernel does not tell which ones. */
const ENDED_BY_KERNEL =
  'this host has run out of memory since the worker started, and the kernel has killed processes. ' +
  `If this worker was one of them, ${LESS_MEMORY}`;

/**
 * glibc gives each thread a heap of its own, whose free memory no other thread can use, and a CPU worker's tensors come from all its
 * threads. Fewer heaps lower its peak memory; one for every few threads keeps them from waiting for each other's locks.
 */
const THREADS_PER_ARENA = 4;

/** A process of a slot; a child of this one or not. */
interface Worker {
  readonly started: StartedProcess;
  kill(): void;
}

/**
 * Starts the workers of this host, each in a process group of its own: Ctrl-C in the terminal reaches the coordinator
 * alone, which decides. They notice by their connection when this process ends, however it ends, and look for a successor for a while.
 */
export function startWorkers(options: WorkerProcessesOptions, handlers: WorkerProcessesHandlers): WorkerProcesses {
  const { numWorkers, coordinatorAddress, threads, gpus, environment, joinToken, patienceMs, tree, adopted } = options;
  const { firstSlot = 0, isSupervised = false } = options;
  const start = (slot: number): Worker => {
    const patience = ['--patience', String(Math.max(1, Math.ceil(patienceMs / 1000)))];
    const gpu = gpus[(slot - firstSlot) % Math.max(1, gpus.length)];
    const place = ['--slot', String(slot), '--threads', String(threads), '--device', gpu === undefined ? 'cpu' : 'gpu'];
    const timeout = options.peerTimeoutMs === undefined ? [] : ['--peer-timeout-ms', String(options.peerTimeoutMs)];
    const args = [
      'join',
      '--coordinator',
      coordinatorAddress,
      ...place,
      ...patience,
      ...timeout,
      ...(options.plugins ?? []).map((file) => `--plugin=${file}`),
      ...(isSupervised ? ['--supervised'] : []),
    ];
    const child = spawn(process.execPath, [programPath('worker'), ...args], {
      detached: true,
      stdio: ['ignore', ...WORKER_PIPES],
      env: {
        ...(gpu === undefined && { MALLOC_ARENA_MAX: String(Math.ceil(threads / THREADS_PER_ARENA)) }),
        ...environment,
        UV_THREADPOOL_SIZE: String(POOL_THREADS),
        // Not an argument: every user of this host can read those.
        CIRCLET_TOKEN: joinToken() ?? undefined,
        ...gpuEnvironment(gpu),
        ...(options.verbose ? { TF_CPP_MIN_LOG_LEVEL: '0' } : {}),
      },
    });
    const numBefore = tree.numEndedForMemory();
    const printed = watchLines(child, (text) => handlers.line(slot, text));
    const exited = (how: string, bySignal: boolean, lines: readonly string[]): void => {
      if (workers.get(slot) === worker) handlers.exited(slot, how, bySignal, lines);
    };
    // One that has ended itself has printed why. Of any other signal nothing printed can tell more: the others are told at once.
    child.on('exit', (_code, signal) => {
      if (signal === null || CRASHES.includes(signal)) return;
      const maybeOfMemory = signal === 'SIGKILL' && tree.numEndedForMemory() > numBefore;
      exited(`was killed by ${signal}`, true, maybeOfMemory ? [...printed.last, ENDED_BY_KERNEL] : printed.last);
    });
    child.on('close', (code, signal) => {
      gone(worker);
      const { last, outOfMemory } = printed;
      if (signal === null) exited(`ended with exit code ${code}`, false, last);
      else if (!CRASHES.includes(signal)) return;
      else if (outOfMemory === null) exited(`was killed by ${signal}`, true, last);
      else exited('ran out of memory', true, [outOfMemory, LESS_MEMORY]);
    });
    const pid = child.pid ?? 0;
    const worker: Worker = {
      started: { slot, pid, began: tree.facts(pid)?.began ?? '' },
      kill: () => (child.exitCode === null && child.signalCode === null ? killGroup(child.pid) : undefined),
    };
    running.add(worker);
    return worker;
  };
  const adopt = (started: StartedProcess): Worker => {
    const isAlive = (): boolean => tree.isAlive({ ...started, name: 'worker' });
    const worker: Worker = { started, kill: () => (isAlive() ? killGroup(started.pid) : undefined) };
    running.add(worker);
    const looking = setInterval(() => {
      if (isAlive()) return;
      clearInterval(looking);
      gone(worker);
      if (workers.get(started.slot) === worker) handlers.exited(started.slot, 'has ended', false, []);
    }, LOOK_MS);
    return worker;
  };
  const running = new Set<Worker>();
  let allGone: () => void = () => undefined;
  const gone = (worker: Worker): void => {
    running.delete(worker);
    if (running.size === 0) allGone();
  };
  const workers = new Map<number, Worker>();
  if (adopted === undefined)
    for (let slot = firstSlot; slot < firstSlot + numWorkers; slot++) workers.set(slot, start(slot));
  else adopted.forEach((started) => workers.set(started.slot, adopt(started)));
  return {
    get started() {
      return [...running].map((worker) => worker.started);
    },
    ended: () => (running.size === 0 ? Promise.resolve() : new Promise((resolve) => (allGone = resolve))),
    restart(slot) {
      const former = workers.get(slot);
      workers.set(slot, start(slot));
      former?.kill();
    },
    kill: () => running.forEach((worker) => worker.kill()),
  };
}

function killGroup(pid: number | undefined): void {
  if (pid === undefined || pid <= 1) return;
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // It has just ended by itself.
  }
}

/** What they print before that when they get no memory. V8 prints a long stack behind it. */
const OUT_OF_MEMORY = /out of memory|\bOOM\b|std::bad_alloc/i;

/** So many lines further whatever ends a process is something else: TensorFlow tells of memory that it could do without, too. */
const MOST_LINES_BEHIND = 100;

interface Printed {
  /** Twenty lines, for the error message. */
  readonly last: readonly string[];
  readonly outOfMemory: string | null;
}

function watchLines(child: ChildProcess, onLine: (text: string) => void): Printed {
  const last: string[] = [];
  const printed = { last, outOfMemory: null as string | null };
  let numBehind = 0;
  for (const stream of [child.stdout, child.stderr]) {
    if (stream !== null) {
      createInterface({ input: stream }).on('line', (text) => {
        last.push(text);
        last.splice(0, Math.max(0, last.length - 20));
        if (OUT_OF_MEMORY.test(text)) [printed.outOfMemory, numBehind] = [text, 0];
        else if (++numBehind > MOST_LINES_BEHIND) printed.outOfMemory = null;
        onLine(text);
      });
    }
  }
  return printed;
}
