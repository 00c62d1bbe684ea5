import type { Group } from '@circlet/collective';
import type { ControlBodies } from '@circlet/protocol';
import { broadcastJson, type JsonValue } from '@circlet/training';
import {
  runMembership,
  dropShard,
  encodeProgress,
  type GenerationWork,
  LeftBehindError,
  initialRankState,
  syncRankState,
  trainingPosition,
} from '@circlet/worker/simulation';
import type { Connection, ConnectionEnds } from './connection.ts';
import type { Disk, SavedCheckpoint } from './disk.ts';
import { simulatedGroup } from './group.ts';
import type { History } from './history.ts';
import { simulatedLink, type SimulatedLink } from './link.ts';
import type { SimulatedProcess } from './process.ts';
import type { Ring } from './ring.ts';
import { takeRows } from './sharded-head.ts';
import { type SimulatedTrainer, simulatedTrainer, type TrainerDependencies } from './trainer.ts';
import { type SimulatedSaves, trainSimulated } from './training.ts';

/** The defect of a simulated worker, if it has one. */
export type Soundness =
  | 'sound'
  /** The process is killed for lack of memory while it compiles. */
  | 'out of memory'
  /** The worker throws an error when it starts to train. */
  | 'failing'
  /** The worker drops its connection with an error as soon as it has compiled. */
  | 'flapping';

export interface WorkerWorld {
  readonly history: History;
  readonly disk: Disk;
  readonly facts: WorkerFacts;
  /** Connects to the coordinator, or returns null if none is listening. */
  readonly connect: (
    process: SimulatedProcess,
    ends: Pick<ConnectionEnds, 'heard' | 'disconnected'>,
  ) => Connection | null;
  readonly ringOf: (record: ControlBodies['prepare']) => Ring;
  readonly buildMs: () => number;
  readonly computeMs: () => number;
  readonly writeMs: () => number;
  readonly observe: WorkerObserver;
  readonly plant: Plant | null;
}

export interface WorkerFacts {
  readonly run: number;
  readonly isSharded: boolean;
  readonly totalSteps: number;
  readonly stepsPerEpoch: number;
  readonly checkpointEvery: number;
  readonly isFinite: (batch: number) => boolean;
}

/** Receives a simulated worker's actions, for the invariants. */
export interface WorkerObserver {
  applied(worker: SimulatedWorker, replica: SimulatedTrainer['held'], before: SimulatedTrainer['held']): void;
  /** Is called when the worker starts to train in a generation. */
  trains(worker: SimulatedWorker, record: ControlBodies['prepare']): void;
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
  | 'keep-old-rows';

export interface SimulatedWorker {
  readonly process: SimulatedProcess;
  readonly slot: number;
  readonly soundness: Soundness;
  readonly trainer: SimulatedTrainer;
  /** The number of batches that the worker has drawn. */
  readonly position: number;
  readonly hasBuilt: boolean;
  /** The ID of its control connection, or an empty string. */
  readonly connection: string;
  readonly isLeaving: boolean;
  /** Asks the worker to leave, as SIGTERM does. */
  leave(): void;
}

const RETRY_MS = 500;

/**
 * Starts a simulated worker. Like apps/worker/src/join.ts, it joins, compiles and trains, and joins again if it was
 * dropped.
 */
export function startWorker(
  process: SimulatedProcess,
  slot: number,
  soundness: Soundness,
  world: WorkerWorld,
): SimulatedWorker {
  const { history, facts, observe, plant } = world;
  const leaving = new AbortController();
  let hasBuilt = false;
  let connectionId = '';
  let rankState = initialRankState();
  const trainerDependencies: TrainerDependencies = {
    process,
    history,
    run: () => facts.run,
    computeMs: world.computeMs,
    isFinite: (batch) => facts.isFinite(batch) || (plant === 'apply-alone' && trainer.end?.rank === 1),
    onMixed: (problem) => observe.problem('equal replicas', problem),
    onApplied: (replica, before) => observe.applied(worker, replica, before),
  };
  const trainer = simulatedTrainer(trainerDependencies);
  const worker: SimulatedWorker = {
    process,
    slot,
    soundness,
    trainer,
    get position() {
      return rankState.progress.position;
    },
    get hasBuilt() {
      return hasBuilt;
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
      const welcome = await link.inbox.expect('welcome').catch((error: Error) => error);
      if (!(welcome instanceof Error)) {
        await build();
        const end = await takePart(link, welcome).catch((error: unknown) => error as Error);
        if (end === undefined) {
          await link.close();
          return process.end('ended with exit code 0', false);
        }
        if (!link.inbox.ended.aborted) return await fail(link, end);
      }
      await link.close();
      const reason = link.inbox.ended.reason as Error;
      if (!(reason instanceof LeftBehindError)) return process.end('ended with exit code 1', false);
      connectionId = '';
    }
  }

  async function join(): Promise<SimulatedLink> {
    for (;;) {
      let found: Connection | null = null;
      const link = simulatedLink(process, (ends) => {
        found = world.connect(process, ends);
        return found ?? NOWHERE;
      });
      if (found !== null) {
        connectionId = (found as Connection).id;
        const { place: host, pid } = process;
        link.send('join', { circletVersion: 'simulated', host, pid, slot, instance: `${pid}` });
        return link;
      }
      await process.sleep(RETRY_MS);
    }
  }

  async function build(): Promise<void> {
    if (hasBuilt) return;
    await process.sleep(world.buildMs() / 2);
    if (soundness === 'out of memory') {
      process.end('was killed by SIGKILL', true);
      return await new Promise<void>(() => undefined);
    }
    await process.sleep(world.buildMs() / 2);
    hasBuilt = true;
  }

  async function fail(link: SimulatedLink, error: Error): Promise<void> {
    const { code = 'CIRCLET_WORKER_BUG' } = error as Error & { code?: string };
    if (!(error instanceof OwnFailure) && code === 'CIRCLET_WORKER_BUG')
      observe.problem('no failure of its own', error.stack ?? error.message);
    link.send('failed', { code, message: error.message, step: 0, userError: false });
    await link.close();
    process.end('ended with exit code 1', false);
  }

  async function takePart(link: SimulatedLink, welcome: ControlBodies['welcome']): Promise<void> {
    const own = initialRankState();
    rankState = own;
    if (soundness === 'flapping') throw new OwnFailure('flaps');
    const saves: SimulatedSaves = { writing: null, drop: () => undefined };
    let binding = 0;
    await runMembership({
      link: {
        send: link.send,
        onMembership: link.inbox.onMembership,
        onComeBack: () => undefined,
        ended: link.inbox.ended,
        get stopRequested() {
          return link.stopRequested;
        },
        get checkpointRequested() {
          return link.inbox.checkpointRequested;
        },
      },
      async prepareAvailable() {
        await (leaving.signal.aborted && !facts.isSharded ? saves.writing : null);
        await process.sleep(1);
        return {
          ...trainingPosition(own, trainer),
          endpoints: [`${process.pid}:${++binding}`],
          arithmetic: [],
          metricsAddress: '',
        };
      },
      dataPosition: () => ({ batches: own.progress.position, refused: own.refused }),
      begin: (record, signal) => generationOf(link, welcome, own, saves, record, signal),
      leave: leaving.signal,
      onFailure: () => undefined,
    }).finally(() => saves.writing);
  }

  function generationOf(
    link: SimulatedLink,
    welcome: ControlBodies['welcome'],
    own: typeof rankState,
    saves: SimulatedSaves,
    record: ControlBodies['prepare'],
    signal: AbortSignal,
  ): GenerationWork {
    const { rank, members, generation, holders = [], donors = [] } = record;
    const folder = `${welcome.runDirectory}/checkpoints`;
    /** This mirrors how the real worker picks the checkpoint to resume. */
    const newestOf = (resumePath: string): SavedCheckpoint | null => {
      world.disk.becomeWriter(folder);
      return world.disk.newest(folder) ?? (resumePath === '' ? null : world.disk.newest(resumePath));
    };
    let group: Group | null = null;
    return {
      async form() {
        if (facts.isSharded && !holders.includes(rank)) dropShard(own);
        const end = await world.ringOf(record).connect(rank, process, signal);
        const formed = simulatedGroup(end, members.length + donors.length, generation);
        group = formed;
        trainer.end = end;
        trainer.regroup(formed);
        const isLying = plant === 'rejoin-without-state' && record.receivers.length > 0;
        const goBack = async (): Promise<{ readonly progress: JsonValue } | null> => {
          const found = rank === 0 ? newestOf(record.resumePath) : null;
          const all = { replica: found?.replica.id ?? -1, position: found?.progress.position ?? 0 };
          const { replica, position } = await broadcastJson(formed, 0, all, 'checkpoint');
          if (replica < 0) return null;
          trainer.put(history.at(replica));
          return { progress: encodeProgress({ ...own.progress, position }) };
        };
        const told = isLying ? { ...record, receivers: [] } : record;
        // The real worker lets its checkpoint finish before it restores the newest one.
        if (facts.isSharded && record.source < 0) await saves.writing;
        await syncRankState(own, trainer, formed, told, {
          settle: () => Promise.resolve(),
          restoreCheckpoint: goBack,
          initialize: () => Promise.resolve(),
          onProgress: () => undefined,
        });
        if (facts.isSharded) {
          const moveMs = world.writeMs() / 4;
          const onProblem = (text: string): void => observe.problem('whole head', text);
          await takeRows({
            process,
            trainer,
            end,
            rankState: own,
            saves,
            record,
            signal,
            moveMs,
            onProblem,
            keepsOldRows: plant === 'keep-old-rows',
          });
          if (donors.length > 0) return null;
        }
        return {
          ...{ generation, planHash: 'simulated', dataFingerprint: 'f', engine: '', metricsAddress: '', notes: [] },
          ...{ stepsPerEpoch: facts.stepsPerEpoch, totalSteps: facts.totalSteps },
          firstStep: isLying ? record.step : trainer.step,
          ...{ numClasses: GLOBAL_BATCH, numImages: facts.stepsPerEpoch * GLOBAL_BATCH, numParameters: 1 },
          firstBatch: own.progress.position,
        };
      },
      train(readRequests, giveUp) {
        observe.trains(worker, record);
        if (soundness === 'failing') throw new OwnFailure('a broken device');
        const { disk } = world;
        const { totalSteps, stepsPerEpoch, checkpointEvery } = facts;
        return trainSimulated({
          ...{ process, trainer, group: group as Group, link, rankState: own, signal, saves, disk, readRequests },
          ...{ totalSteps, stepsPerEpoch, checkpointEvery, folder, giveUp },
          isSharded: facts.isSharded,
          onlySaves: record.onlySaves,
          writeMs: world.writeMs,
          onDiffer: (problem) => observe.problem('equal replicas', problem),
        });
      },
      abort: (reason) => group?.abort(reason),
      async end(keepsGroup) {
        if (!keepsGroup) await group?.[Symbol.asyncDispose]();
      },
    };
  }

  void live().catch((error: unknown) =>
    observe.problem('no failure of its own', (error as Error).stack ?? String(error)),
  );
  return worker;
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
