import type { ChildProcess } from 'node:child_process';
import { hostname } from 'node:os';
import { createInterface } from 'node:readline';
import { describeCrash, formatBytes, WORKER_PIPES } from '@circlet/common';
import { type CrashOutput, crashOutput } from '@circlet/common/internal';
import { killGroup, OWN_GROUP, withLimits } from '@circlet/common/system';
import type { ControlBodies } from '@circlet/protocol';
import { LESS_MEMORY } from '@circlet/recipe';
import { cgroupLimits, gpuEnvironment } from '@circlet/tensorflow/hardware';
import type { ProcessTree } from './process-tree.ts';
import { startWorker } from './worker-program.ts';

/** A worker process on this host. Process ids are reused, so its start time identifies it too. */
export interface StartedProcess {
  readonly slot: number;
  readonly pid: number;
  readonly began: string;
}

/** The settings of the workers that the coordinator starts itself. */
export interface LocalWorkers {
  /** The number of threads for each worker. */
  readonly threads: number;
  readonly gpus: readonly string[];
  /** Whether TensorFlow's log is shown. */
  readonly verbose: boolean;
  /** This process's share of the workers, if a launcher such as Slurm runs several processes that each start some. */
  readonly numOwn?: number;
}

/** The worker processes of this host. Each has a slot, a number that it keeps across restarts, unlike its rank. */
export interface WorkerProcesses {
  /** The running processes, which a coordinator adopts after a failover. */
  readonly started: readonly StartedProcess[];
  /** Resolves when all have exited. */
  ended(): Promise<void>;
  /** Kills a slot's worker if it still runs, and starts another one. */
  restart(slot: number): void;
  /** Returns the host of a slot, and whether the task that starts its worker is lost. */
  placeOf(slot: number): { readonly host: string; readonly isLost: boolean };
  /** Kills all workers and their children. */
  kill(): void;
}

export interface WorkerProcessesOptions {
  readonly numWorkers: number;
  /** The slot of the first worker. Default: 0. */
  readonly firstSlot?: number;
  /** Whether the workers ignore signals and exit with this process. By default they outlive it, for a failover. */
  readonly isSupervised?: boolean;
  readonly coordinatorAddress: string;
  readonly portRange?: string | undefined;
  readonly threads: number;
  /** Entries for CUDA_VISIBLE_DEVICES, one for each worker. The list is empty on the CPU. */
  readonly gpus: readonly string[];
  /** The plugin files that each worker loads. */
  readonly plugins?: readonly string[] | undefined;
  /** Whether TensorFlow's log is shown. */
  readonly verbose: boolean;
  readonly environment: NodeJS.ProcessEnv;
  /** Returns the token that a worker needs to join, or null if it needs none. */
  readonly joinToken: () => string | null;
  /** How long a worker tries to reconnect to its coordinator. */
  readonly patienceMs: number;
  /** A worker waits this long for a silent peer. If unset, it learns the value on joining and must then reconnect. */
  readonly peerTimeoutMs?: number;
  readonly tree: ProcessTree;
  /** After a failover, the previous coordinator's workers. They are monitored, and no new ones are started. */
  readonly adopted?: readonly StartedProcess[];
}

export interface WorkerProcessesHandlers {
  /** Reports a worker's exit with its last output lines. `how` completes the sentence "rank 1 …". */
  exited(slot: number, how: string, bySignal: boolean, lastLines: readonly string[]): void;
  /** Reports, before `exited`, that a signal has killed a worker which was not meant to end. */
  crashed?(crash: ControlBodies['crashed']): void;
  /** Receives a line that a library printed in a worker. The worker's own log uses the control connection. */
  line(slot: number, text: string): void;
}

/** An adopted process is not a child of this one, so its exit is polled at this interval. */
const POLL_MS = 250;

/** V8, C++ and C libraries abort their process with these signals. */
const ABORT_SIGNALS: readonly NodeJS.Signals[] = ['SIGABRT', 'SIGTRAP', 'SIGILL'];

/** The kernel counts its out-of-memory kills, but does not name the processes. */
const OOM_KILL_HINT =
  'this host has run out of memory since the worker started, and the kernel has killed processes. ' +
  `If this worker was one of them, ${LESS_MEMORY}`;

/**
 * A CPU worker gets one glibc heap for this many threads. By default each thread has its own, whose free memory no
 * other can use. Fewer arenas lower the peak memory, but with too few the threads wait for each other's locks.
 */
const THREADS_PER_ARENA = 4;

/** A slot's process, either started or adopted. */
interface Worker {
  readonly started: StartedProcess;
  kill(): void;
}

/**
 * Starts the workers of this host, each in its own process group, so that Ctrl-C reaches only the coordinator. When the
 * coordinator dies, the workers notice the closed connection and wait a while for a successor.
 */
export function startWorkers(options: WorkerProcessesOptions, handlers: WorkerProcessesHandlers): WorkerProcesses {
  const { numWorkers, firstSlot = 0, tree: system, adopted } = options;
  // `running` also holds workers that a restart has replaced, until they exit. `workers` has the newest of each slot.
  const running = new Set<Worker>();
  let onAllExited: () => void = () => undefined;
  const removeFromRunning = (worker: Worker): void => {
    running.delete(worker);
    if (running.size === 0) onAllExited();
  };
  const workers = new Map<number, Worker>();
  const start = (slot: number): Worker => {
    const child = spawnWorker(slot, options);
    let isKilledHere = false;
    // These callbacks run later, when `worker` below exists.
    child.on('close', () => removeFromRunning(worker));
    watchWorker(child, slot, system, {
      line: (...line) => handlers.line(...line),
      crashed(crash) {
        if (!isKilledHere) handlers.crashed?.(crash);
      },
      exited(_slot, how, bySignal, lastLines) {
        const isReplaced = workers.get(slot) !== worker;
        if (!isReplaced) handlers.exited(slot, isKilledHere ? how : withLimits(how, lastLines), bySignal, lastLines);
      },
    });
    const pid = child.pid ?? 0;
    const worker: Worker = {
      started: { slot, pid, began: system.info(pid)?.began ?? '' },
      kill() {
        isKilledHere = true;
        if (child.exitCode === null && child.signalCode === null) killGroup(child.pid);
      },
    };
    running.add(worker);
    return worker;
  };
  const adopt = (started: StartedProcess): Worker => {
    const isAlive = (): boolean => system.isAlive(started);
    const worker: Worker = { started, kill: () => (isAlive() ? killGroup(started.pid) : undefined) };
    running.add(worker);
    const polling = setInterval(() => {
      if (isAlive()) return;
      clearInterval(polling);
      removeFromRunning(worker);
      if (workers.get(started.slot) === worker) handlers.exited(started.slot, 'has ended', false, []);
    }, POLL_MS);
    return worker;
  };
  if (adopted === undefined)
    for (let slot = firstSlot; slot < firstSlot + numWorkers; slot++) workers.set(slot, start(slot));
  else adopted.forEach((started) => workers.set(started.slot, adopt(started)));
  return {
    get started() {
      return [...running].map((worker) => worker.started);
    },
    ended: () => (running.size === 0 ? Promise.resolve() : new Promise((resolve) => (onAllExited = resolve))),
    restart(slot) {
      const former = workers.get(slot);
      workers.set(slot, start(slot));
      former?.kill();
    },
    placeOf: () => ({ host: hostname(), isLost: false }),
    kill: () => running.forEach((worker) => worker.kill()),
  };
}

type WorkerChild = ReturnType<typeof startWorker>;

function spawnWorker(slot: number, options: WorkerProcessesOptions): WorkerChild {
  const { coordinatorAddress, threads, gpus, environment, joinToken, patienceMs } = options;
  const { firstSlot = 0, isSupervised = false } = options;
  const gpu = gpus[(slot - firstSlot) % Math.max(1, gpus.length)];
  const task = {
    coordinator: coordinatorAddress,
    portRange: options.portRange,
    slot,
    threads,
    device: gpu === undefined ? 'cpu' : 'gpu',
    hostGpus: gpus,
    plugin: options.plugins,
    patience: Math.max(1, Math.ceil(patienceMs / 1000)),
    peerTimeoutMs: options.peerTimeoutMs,
    supervised: isSupervised,
    metricsHost: '127.0.0.1',
    metricsPort: 0,
  };
  return startWorker('join', task, {
    // The label only tells the workers apart in `ps`.
    label: ['--coordinator', coordinatorAddress, '--slot', String(slot)],
    ...OWN_GROUP,
    stdio: ['ignore', ...WORKER_PIPES],
    env: {
      ...(gpu === undefined && { MALLOC_ARENA_MAX: String(Math.ceil(threads / THREADS_PER_ARENA)) }),
      ...environment,
      // The token is not an argument, because every user of this host can read those.
      CIRCLET_TOKEN: joinToken() ?? undefined,
      ...gpuEnvironment(gpu),
      ...(options.verbose ? { TF_CPP_MIN_LOG_LEVEL: '0' } : {}),
    },
  });
}

/** Reports a worker's output, and how it has ended. */
function watchWorker(child: WorkerChild, slot: number, system: ProcessTree, handlers: WorkerProcessesHandlers): void {
  const oomKillsBefore = system.numOomKills();
  const output = watchLines(child, (text) => handlers.line(slot, text));
  // After a crash, `child.crash` holds the signal, the worker's phase and its last native calls.
  const killedBy = (signal: NodeJS.Signals): string =>
    child.crash === null ? `was killed by ${signal}` : describeCrash(child.crash);
  // A process that cannot be started reports only this error and 'close'.
  child.on('error', ({ message }) => output.kept.add(message));
  // A worker that exited or aborted has printed why, so it is reported on 'close', when its output is complete. Any
  // other signal is reported at once, on 'exit'.
  child.on('exit', (_code, signal) => {
    if (child.crash !== null) handlers.crashed?.({ host: hostname(), ...child.crash });
    if (signal === null || ABORT_SIGNALS.includes(signal)) return;
    const maybeOomKilled = signal === 'SIGKILL' && system.numOomKills() > oomKillsBefore;
    const lines = maybeOomKilled ? [...output.kept.lastLines, OOM_KILL_HINT] : output.kept.lastLines;
    const limit = maybeOomKilled ? cgroupLimits('/', /* onlyHard */ true).memoryBytes : null;
    const underLimit = limit === null ? '' : ` under its job's or container's memory limit of ${formatBytes(limit)}`;
    handlers.exited(slot, killedBy(signal) + underLimit, /* bySignal */ true, lines);
  });
  child.on('close', (code, signal) => {
    const { kept, outOfMemory } = output;
    const { lastLines: last, fatalLine } = kept;
    if (signal === null) {
      const how = child.crash === null ? `ended with exit code ${code}` : describeCrash(child.crash);
      handlers.exited(slot, how, /* bySignal */ false, last);
    } else if (ABORT_SIGNALS.includes(signal)) {
      const saying = fatalLine === undefined ? '' : ` saying "${fatalLine}"`;
      if (outOfMemory === null) handlers.exited(slot, killedBy(signal) + saying, /* bySignal */ true, last);
      else handlers.exited(slot, 'ran out of memory', /* bySignal */ true, [outOfMemory, LESS_MEMORY]);
    }
  });
}

/** Matches what V8 and C++ print before they abort for lack of memory. V8 follows it with a long stack trace. */
const OUT_OF_MEMORY = /out of memory|\bOOM\b|std::bad_alloc/i;

/** An out-of-memory line explains a crash only within this many lines, because TensorFlow also logs harmless ones. */
const OOM_WINDOW_LINES = 100;

interface WorkerOutput {
  readonly kept: CrashOutput;
  readonly outOfMemory: string | null;
}

function watchLines(child: ChildProcess, onLine: (text: string) => void): WorkerOutput {
  const output = { kept: crashOutput(), outOfMemory: null as string | null };
  let linesSinceOom = 0;
  for (const stream of [child.stdout, child.stderr]) {
    if (stream != null) {
      createInterface({ input: stream }).on('line', (text) => {
        output.kept.add(text);
        if (OUT_OF_MEMORY.test(text)) [output.outOfMemory, linesSinceOom] = [text, 0];
        else if (++linesSinceOom > OOM_WINDOW_LINES) output.outOfMemory = null;
        onLine(text);
      });
    }
  }
  return output;
}
