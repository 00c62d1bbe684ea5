import { type MembershipSettings, type Outcome, readLedger, replay } from '@circlet/coordinator/simulation';
import type { ControlBodies } from '@circlet/protocol';
import { applyOverrides, parseRecipe, type Recipe } from '@circlet/recipe';
import { randomOf } from '../random.ts';
import { watchAlerts } from './alerts.ts';
import { type CheckpointWatch, watchCheckpoints } from './checkpoint-invariants.ts';
import { type Clock, virtualClock } from './clock.ts';
import { type SimulatedCoordinator, startCoordinator } from './coordinator.ts';
import { Disk } from './disk.ts';
import { BACKBONE, NUM_HEAD_VALUES } from './head.ts';
import { trainingHistory } from './history.ts';
import { watchInvariants } from './invariants.ts';
import { longestPauseMs, watchLiveness } from './liveness.ts';
import { type Network, simulatedNetwork } from './network.ts';
import { type Notices, watchNotices } from './notices.ts';
import { simulatedProcess } from './process.ts';
import { type Ring, ring } from './ring.ts';
import type { ClusterSettings } from './schedule.ts';
import {
  GLOBAL_BATCH,
  type Plant,
  type SimulatedWorker,
  type Soundness,
  startWorker,
  type WorkerWorld,
} from './worker.ts';
import type { LinkWorker } from './worker-code.ts';

/** A training job on a simulated cluster. It is resumed after each failed run, until it is complete. */
export interface Cluster {
  readonly clock: Clock;
  readonly network: Network;
  readonly coordinator: SimulatedCoordinator;
  readonly workers: readonly SimulatedWorker[];
  readonly isComplete: boolean;
  readonly tally: ClusterTally;
  readonly notices: Notices;
  readonly checkpoints: CheckpointWatch;
  /** Starts one more worker, as a user would with `circlet join`. */
  join(soundness: Soundness): SimulatedWorker;
  /** Gives the next `times` workers in this worker's slot a defect. */
  spoil(worker: SimulatedWorker, soundness: Soundness, times: number): void;
  /** Kills a worker, and keeps its host from starting another one for this long. */
  powerOff(worker: SimulatedWorker, forMs: number): void;
  /** Records a fault. A harmful one, such as a death or a broken connection, may cost steps. */
  disturbed(isHarmful: boolean): void;
  /** Adds a listener that receives the kind of every control message. */
  onMessage(listener: (kind: string) => void): void;
}

export interface ClusterTally {
  runs: number;
  steps: number;
  generations: number;
  checkpoints: number;
  /** The number of times that a sharded head has grown. */
  growths: number;
  /** The number of times that leavers have begun to hand over their shards. */
  handOvers: number;
  /** The number of leavers that were killed at their deadline. */
  reclaimed: number;
  readonly outcomes: Record<string, number>;
}

export interface ClusterOptions {
  readonly seed: number;
  readonly settings: ClusterSettings;
  readonly plant: Plant | null;
  readonly linkWorker: LinkWorker;
  readonly tell: (text: () => string) => void;
  readonly fail: (invariant: string, text: string) => void;
}

/** After this time, the launcher kills the workers that have not left. */
const LEAVE_MS = 4_000;

const base: Recipe = parseRecipe(`name: simulated
model: { backbone: iresnet, inputShape: [16, 16, 1] }
losses: [{ kind: class-circle, gamma: 80, margin: 0.4 }]
data: { sampler: { P: ${GLOBAL_BATCH / 2}, K: 2 } }
batch: { global: ${GLOBAL_BATCH} }
optimizer: { kind: sgd, learningRate: 0.1, momentum: 0.9 }
epochs: 1000000`);

function recipeOf(settings: ClusterSettings): Recipe {
  const recipe = applyOverrides(base, {
    maxSteps: settings.totalSteps,
    'head.sharded': settings.isSharded === true,
    'checkpoints.everySteps': settings.checkpointEvery,
    'checkpoints.everyMinutes': settings.checkpointEveryMs / 60_000,
    'checkpoints.keepEverySteps': settings.keepEvery,
    'checkpoints.keep': 1,
    'validation.everySteps': settings.validateEvery,
    'validation.everyEpochs': 0,
  });
  return { ...recipe, model: { ...recipe.model, embeddingDimension: 1 } };
}

export function startCluster({ seed, settings, plant, linkWorker, tell, fail }: ClusterOptions): Cluster {
  const clock = virtualClock();
  const network = simulatedNetwork();
  const random = randomOf(seed, 'cluster', 0);
  const history = trainingHistory();
  const recipe = recipeOf(settings);
  const isFinite = (batch: number): boolean =>
    settings.notFiniteOneIn === 0 || randomOf(seed, 'batch', batch).below(settings.notFiniteOneIn) > 0;
  const tally: ClusterTally = {
    runs: 0,
    steps: 0,
    generations: 0,
    checkpoints: 0,
    growths: 0,
    handOvers: 0,
    reclaimed: 0,
    outcomes: {},
  };
  const messageListeners: ((kind: string) => void)[] = [];
  const spoilt = new Map<number, { soundness: Soundness; times: number }>();
  const unpoweredSlots = new Set<number>();
  let workers: SimulatedWorker[] = [];
  let coordinator: SimulatedCoordinator;
  let rings = new Map<number, Ring>();
  let numPids = 100;
  let ledger = '';
  let isComplete = false;
  let resumePath = '';

  const invariants = watchInvariants({
    recipe,
    isFinite,
    state: () => coordinator.state,
    workers: () => workers,
    run: () => ledgerRun,
    fail,
  });
  const liveness = watchLiveness({
    clock,
    network,
    state: () => coordinator.state,
    workers: () => workers,
    settings,
    fail,
  });
  let isHarmed = false;
  const watched = {
    clock,
    settings,
    state: () => coordinator.state,
    workers: () => workers,
    isHarmed: () => isHarmed,
    fail,
  };
  const checkpoints = watchCheckpoints({ ...watched, history });
  const disk = new Disk(settings.disk, checkpoints);
  const notices = watchNotices({ ...watched, checkpoints, tally, harm: () => void (isHarmed = true) });
  /** The ledger numbers a job's runs from 1, and counts only those that formed a process group. */
  let ledgerRun = 0;

  const near = (ms: number): number => ms * (0.8 + random.below(40) / 100);
  const world: WorkerWorld = {
    linkWorker,
    recipe,
    history,
    disk,
    run: () => ledgerRun,
    resumePath: () => resumePath,
    isFinite,
    fewestWorkers: settings.fewestWorkers,
    validationMs: settings.validationMs,
    // Scores mostly rise, so that most validations need a checkpoint.
    scoreOf: (id) => history.at(id).step + randomOf(seed, 'score', id).below(2 * settings.validateEvery),
    connect: (process, ends) => coordinator.connect(process, ends),
    ringOf(generation, size) {
      let found = rings.get(generation);
      if (found === undefined) {
        const onMismatch = (problem: string): void => fail('same collectives', problem);
        found = ring(size, { clock, network, random, valueMs: settings.headMs / NUM_HEAD_VALUES, onMismatch });
        rings.set(generation, found);
      }
      return found;
    },
    buildMs: () => near(settings.buildMs),
    computeMs: () => near(settings.computeMs),
    observe: {
      applied(worker, replica, before) {
        const wasWitnessed = replica.isWitnessed;
        invariants.applied(worker, replica, before);
        // After a power loss, a run may repeat its steps with the same generation, and so with the same replicas.
        if (replica.isWitnessed) liveness.progressed();
        if (!replica.isWitnessed || wasWitnessed) return;
        tally.steps++;
        notices.applied(replica);
        checkpoints.applied();
        tell(() => `process ${worker.process.pid} applied step ${replica.step} of generation ${replica.generation}`);
      },
      trains: (worker) => invariants.trains(worker),
      problem: fail,
    },
    plant,
  };

  function start(slot: number, soundness: Soundness): SimulatedWorker {
    const place = slot >= 0 ? `slot-${slot}` : `host-${numPids}`;
    const process = simulatedProcess(clock, numPids++, place);
    const worker = startWorker(process, slot, soundness, world);
    workers = [...workers.filter((other) => other.process.isAlive), worker];
    tell(
      () =>
        `process ${process.pid} starts${slot >= 0 ? ` in slot ${slot}` : ''}${soundness === 'sound' ? '' : ` (${soundness})`}`,
    );
    process.onChange((change) => {
      liveness.disturbed();
      tell(() => `process ${process.pid} ${change === 'ended' ? (process.ending?.how ?? '') : change}`);
      const isCurrent = workers.findLast((other) => other.slot === slot)?.process === process;
      if (change === 'ended' && slot >= 0 && isCurrent && !run.isOver) coordinator.exited(slot, process);
    });
    return worker;
  }
  function startSlot(slot: number): void {
    if (unpoweredSlots.has(slot)) return;
    const former = workers.findLast((worker) => worker.slot === slot)?.process;
    const next = spoilt.get(slot);
    if (next !== undefined && --next.times <= 0) spoilt.delete(slot);
    start(slot, next?.soundness ?? 'sound');
    former?.end('was killed by SIGKILL', true);
  }

  let run = { isOver: false };
  function begin(): void {
    tally.runs++;
    const told = ledger === '' ? [] : replay(readLedger('ledger.jsonl', Buffer.from(ledger)).records).generations;
    ledgerRun = (told.at(-1)?.run ?? 0) + 1;
    run = { isOver: false };
    const own = run;
    rings = new Map();
    spoilt.clear();
    unpoweredSlots.clear();
    const { isLaunched, numWorkers, minWorkers, maxWorkers, dwellMs, waitMs } = settings;
    const membership: MembershipSettings = {
      numWorkers,
      minWorkers,
      maxWorkers,
      dwellMs,
      waitMs,
      restartsWorkers: isLaunched,
      hasShardedHead: settings.isSharded === true,
      shares: { globalBatch: GLOBAL_BATCH, plannedWorkers: numWorkers, tooLarge: 0 },
      circletVersion: 'simulated',
      job: 'job',
      recipe: '',
      runDirectory: `run-${tally.runs}`,
      resumePath,
      numMicroBatches: numWorkers,
      trace: false,
      silenceMs: 30_000,
      buildingSilenceMs: 300_000,
      coordinatorWaitMs: 0,
    };
    tell(() => `run ${tally.runs} begins${resumePath === '' ? '' : ` from ${resumePath}`}`);
    invariants.begins(history.at(disk.list(resumePath).at(-1)?.tensors.get(BACKBONE)?.[0] ?? 0));
    const checkAlerts = watchAlerts(clock, longestPauseMs(settings), fail);
    coordinator = startCoordinator({
      clock,
      network,
      random,
      recipe,
      ledger,
      plant,
      settings: membership,
      restart: startSlot,
      observe: {
        decided(event, before, after, numEffects) {
          if (own.isOver) return;
          invariants.decided(event, before, after, numEffects);
          // A hand-over that needs a spare behind a firewall has a broken connection.
          const { purpose, members = [], holders = [], donors = [] } = after.prepared ?? {};
          const needsSpare = purpose === 'handOver' && holders.length - donors.length < settings.fewestWorkers.forRows;
          isHarmed ||= needsSpare && members.some(({ host }) => network.isTouched(host));
          checkpoints.decided(before, after);
          notices.decided(before, after);
          checkAlerts(before, after, event.kind === 'tick');
          if (after.generation > before.generation) tally.generations++;
          const hasGrown = (after.prepared?.members.length ?? 0) > (before.prepared?.members.length ?? Infinity);
          if (hasGrown && after.settings.hasShardedHead) tally.growths++;
          if (after.prepared !== before.prepared && after.prepared?.donors !== undefined) tally.handOvers++;
          if (event.kind === 'tick') liveness.tick();
        },
        sent(who, id, kind, body) {
          if (kind === 'heartbeat') return;
          if (kind === 'prepare') invariants.prepared(body as ControlBodies['prepare']);
          if (kind === 'checkpointSaved') tally.checkpoints++;
          if (kind === 'note') checkpoints.noted(body as ControlBodies['note']);
          if (kind !== 'progress')
            tell(() => `${who === 'worker' ? `${id} says` : `${id} is told`} ${kind}${generationIn(body)}`);
          messageListeners.forEach((listener) => listener(kind));
        },
        logged: (event, fields) => tell(() => `decided: ${event} ${JSON.stringify(fields)}`),
      },
    });
    for (let number = 0; number < numWorkers; number++) start(isLaunched ? number : -1, 'sound');
    const watch = (): void => {
      if (own.isOver) return;
      if (coordinator.outcome !== null) end(coordinator.outcome);
      else clock.after(100, watch);
    };
    clock.after(100, watch);
  }

  /** Reacts to the end of a run as a user would: it resumes from the last checkpoint unless the job is complete. */
  function end(outcome: Outcome): void {
    run.isOver = true;
    tally.outcomes[outcome.kind] = (tally.outcomes[outcome.kind] ?? 0) + 1;
    tell(() => `run ${tally.runs} ended: ${outcome.kind}${outcome.kind === 'failed' ? ` (${outcome.message})` : ''}`);
    liveness.progressed();
    ({ ledger } = coordinator);
    if (outcome.kind === 'failed') assertAllowed(outcome);
    if (outcome.kind === 'complete') {
      invariants.completed(ledger);
      isComplete = true;
      return;
    }
    clock.after(LEAVE_MS, () => {
      workers.forEach(({ process }) => process.end('was killed by SIGKILL', true));
      workers = [];
      const { runDirectory } = coordinator.state.settings;
      const own = `${runDirectory}/checkpoints`;
      if (disk.list(own).length > 0) resumePath = own;
      // Without a checkpoint, the job starts from the beginning.
      if (resumePath === '') ledger = '';
      begin();
    });
  }

  /** Checks that a run failed for a valid reason: too few workers for too long, or defective workers. */
  function assertAllowed({ message, code }: Extract<Outcome, { kind: 'failed' }>): void {
    const { hasTrained } = coordinator.state;
    if (!hasTrained || code === 'CIRCLET_TENSORFLOW_FAILED') return;
    // A run that loses a shard, or its last copy of the weights, while it stops cannot be saved.
    if (message.includes('has stopped without a new checkpoint')) return;
    if (!/of at least \d+ for \d+ s/.test(message) || liveness.hasHadEnoughFor(settings.waitMs)) {
      fail('no needless end', message);
    }
  }

  begin();
  return {
    clock,
    network,
    tally,
    notices,
    checkpoints,
    get coordinator() {
      return coordinator;
    },
    get workers() {
      return workers;
    },
    get isComplete() {
      return isComplete;
    },
    join: (soundness) => start(-1, soundness),
    spoil: ({ slot }, soundness, times) => void spoilt.set(slot, { soundness, times }),
    powerOff({ slot, process }, forMs) {
      const own = run;
      unpoweredSlots.add(slot);
      process.end('has lost its power', true);
      clock.after(forMs, () => {
        if (own.isOver) return;
        unpoweredSlots.delete(slot);
        if (slot < 0) start(slot, 'sound');
        else startSlot(slot);
      });
    },
    disturbed(isHarmful) {
      isHarmed ||= isHarmful;
      liveness.disturbed();
    },
    onMessage: (listener) => void messageListeners.push(listener),
  };
}

function generationIn(body: unknown): string {
  const { generation, rank } = body as { generation?: number; rank?: number };
  return `${generation === undefined ? '' : ` of generation ${generation}`}${rank === undefined ? '' : ` (rank ${rank})`}`;
}
