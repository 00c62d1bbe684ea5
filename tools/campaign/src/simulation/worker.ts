import type { ControlBodies, ControlMessage } from '@circlet/protocol';
import type { ControlLink } from '@circlet/worker/simulation';
import { type MemoryLimits, simulatedBuild } from './built-worker.ts';
import type { Connection, ConnectionEnds } from './connection.ts';
import type { Disk } from './disk.ts';
import { NUM_CLASSES } from './head.ts';
import type { History, Replica } from './history.ts';
import { simulatedLink } from './link.ts';
import type { SimulatedProcess } from './process.ts';
import { type StandInDependencies, standInsFor } from './stand-ins.ts';
import type { SimulatedTrainer } from './trainer.ts';
import { INERT, type LinkWorker } from './worker-code.ts';

/** The defect of a simulated worker, if it has one. */
export type Soundness =
  | 'sound'
  /** The process is killed for lack of memory while it compiles. */
  | 'out of memory'
  /** The worker throws an error when it starts to train. */
  | 'failing'
  /** The worker drops its connection with an error as soon as it has compiled. */
  | 'flapping';

export interface WorkerWorld extends StandInDependencies {
  readonly linkWorker: LinkWorker;
  readonly history: History;
  readonly disk: Disk;
  /** The number of the current run in the ledger, and the folder of checkpoints that it resumes from. */
  readonly run: () => number;
  readonly resumePath: () => string;
  readonly isFinite: (batch: number) => boolean;
  readonly fewestWorkers: MemoryLimits;
  /** Connects to the coordinator, or returns null if none is listening. */
  readonly connect: (
    process: SimulatedProcess,
    ends: Pick<ConnectionEnds, 'heard' | 'disconnected'>,
  ) => Connection | null;
  readonly buildMs: () => number;
  readonly computeMs: () => number;
  readonly observe: WorkerObserver;
  readonly plant: Plant | null;
}

/** Receives a simulated worker's actions, for the invariants. */
export interface WorkerObserver {
  applied(worker: SimulatedWorker, replica: Replica, before: Replica): void;
  /** Is called when the worker starts to train in a generation. */
  trains(worker: SimulatedWorker): void;
  problem(invariant: string, text: string): void;
}

/** Bugs that can be planted in the protocol, to prove that the invariants detect each. */
export type Plant =
  | 'apply-alone'
  | 'no-fence'
  | 'commit-once-one-is-ready'
  | 'rejoin-without-state'
  | 'forget-survivors'
  | 'commit-once'
  | 'drop-new-rows';

export interface SimulatedWorker {
  readonly process: SimulatedProcess;
  readonly slot: number;
  readonly soundness: Soundness;
  readonly trainer: SimulatedTrainer;
  /** The ID of its control connection, or an empty string. */
  readonly connection: string;
  readonly isLeaving: boolean;
  /** Asks the worker to leave, as SIGTERM does. */
  leave(): void;
}

const RETRY_MS = 500;

/**
 * Starts a simulated worker. Like apps/worker/src/join.ts, it joins, compiles and calls the real `participate`, and it
 * joins again if it was dropped.
 */
export function startWorker(
  process: SimulatedProcess,
  slot: number,
  soundness: Soundness,
  world: WorkerWorld,
): SimulatedWorker {
  const { recipe, fewestWorkers, observe, plant } = world;
  const code = world.linkWorker(process, {
    ...standInsFor(process, world),
    '@circlet/checkpoint': world.disk.standInsFor(process, world.resumePath),
  });
  const leaving = new AbortController();
  let hasBuilt = false;
  let connectionId = '';
  const built = simulatedBuild({
    ...world,
    process,
    shardedHead: recipe.head.sharded ? code.shardedHead : null,
    isFinite: (batch) => world.isFinite(batch) || (plant === 'apply-alone' && built.trainer.group?.rank === 1),
    needsMemory(use, numClasses) {
      const fewest = use === 'step' ? fewestWorkers.forStep : fewestWorkers.forRows;
      return numClasses > Math.ceil(NUM_CLASSES / fewest) ? killForMemory() : Promise.resolve();
    },
    onMixed: (problem) => observe.problem('equal replicas', problem),
    onApplied: (replica, before) => observe.applied(worker, replica, before),
    onTraining() {
      observe.trains(worker);
      if (soundness === 'failing') throw new OwnFailure('a broken device');
    },
    dropsNewRows: plant === 'drop-new-rows',
  });
  const worker: SimulatedWorker = {
    process,
    slot,
    soundness,
    get trainer() {
      return built.trainer;
    },
    get connection() {
      return connectionId;
    },
    get isLeaving() {
      return leaving.signal.aborted;
    },
    leave: () => process.act(() => leaving.abort('received SIGTERM')),
  };

  async function live(): Promise<void> {
    for (;;) {
      const link = await join();
      const welcome = await link.expect('welcome').catch((error: Error) => error);
      if (!(welcome instanceof Error)) {
        await build();
        const end = await takePart(link, welcome).catch((error: unknown) => error as Error);
        if (end === undefined) {
          await link[Symbol.asyncDispose]();
          return process.end('ended with exit code 0', false);
        }
        if (!link.ended.aborted) return await fail(link, end);
      }
      await link[Symbol.asyncDispose]();
      if (!(link.ended.reason instanceof code.LeftBehindError)) return process.end('ended with exit code 1', false);
      connectionId = '';
    }
  }

  async function join(): Promise<ControlLink> {
    for (;;) {
      let found: Connection | null = null;
      const connect = (ends: Parameters<WorkerWorld['connect']>[1]): Connection => {
        found = world.connect(process, ends);
        return found ?? NOWHERE;
      };
      const distort = plant === 'rejoin-without-state' ? skipsStateCopy() : (message: ControlMessage) => message;
      const link = simulatedLink(process, code, connect, distort);
      if (found !== null) {
        connectionId = (found as Connection).id;
        const { place: host, pid } = process;
        link.send('join', { circletVersion: 'simulated', host, pid, slot, instance: `${pid}` });
        return link;
      }
      await process.sleep(RETRY_MS);
    }
  }

  function killForMemory(): Promise<never> {
    process.end('was killed by SIGKILL', true);
    return new Promise(() => undefined);
  }

  async function build(): Promise<void> {
    if (hasBuilt) return;
    await process.sleep(world.buildMs() / 2);
    if (soundness === 'out of memory') await killForMemory();
    await process.sleep(world.buildMs() / 2);
    hasBuilt = true;
  }

  async function fail(link: ControlLink, error: Error): Promise<void> {
    const { code: errorCode = 'CIRCLET_WORKER_BUG' } = error as Error & { code?: string };
    if (!(error instanceof OwnFailure)) observe.problem('no failure of its own', error.stack ?? error.message);
    link.send('failed', { code: errorCode, message: error.message, step: 0, userError: false });
    await link[Symbol.asyncDispose]();
    process.end('ended with exit code 1', false);
  }

  async function takePart(link: ControlLink, welcome: ControlBodies['welcome']): Promise<void> {
    if (soundness === 'flapping') throw new OwnFailure('flaps');
    const options = { coordinator: '', host: 'given', mode: 'plain', rejections: INERT, printWarning: INERT } as const;
    await code.participate(built.worker, link, welcome, /* timeline */ null, { ...options, leave: leaving.signal });
  }

  void live().catch((error: unknown) =>
    observe.problem('no failure of its own', (error as Error).stack ?? String(error)),
  );
  return worker;
}

/** Plants the bug that no rank gets the state, and that all claim to have it. */
function skipsStateCopy(): (message: ControlMessage) => ControlMessage {
  let firstStep: number | null = null;
  return (message) => {
    if (message.kind === 'prepare') {
      firstStep = message.body.receivers.length > 0 ? message.body.step : null;
      return { ...message, body: { ...message.body, receivers: [] } };
    }
    return message.kind === 'ready' && firstStep !== null
      ? { ...message, body: { ...message.body, firstStep } }
      : message;
  };
}

/** The number of samples in a simulated step. Hardly any number of workers divides it. */
export const GLOBAL_BATCH = 1_042;

/** The error that a defective worker throws. */
class OwnFailure extends Error {
  readonly code = 'CIRCLET_TENSORFLOW_FAILED';
}

const NOWHERE: Connection = {
  id: '',
  isOpen: false,
  up: () => undefined,
  down: () => false,
  close: () => undefined,
};
