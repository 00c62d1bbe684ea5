import { existsSync } from 'node:fs';
import { isLocalEndpoint } from '@circlet/common/internal';
import type { ControlMessage } from '@circlet/protocol';
import { SHARD_PATIENCE_MS } from '@circlet/protocol/internal';
import {
  isInGeneration,
  isTraining,
  type MembershipState,
  type MemberState,
  type StuckRanks,
} from '../membership/state.ts';
import { DEFAULT_TIMEOUTS, peerTimeoutMs } from '../membership/timeouts.ts';
import type { Reporter } from '../output/reporter.ts';
import type { RunDirectory } from '../run-folder/run-directory.ts';
import { WORKER_LOSS_CODES } from '../telemetry/cluster-metrics.ts';
import type { CoordinatorMetrics } from '../telemetry/metrics.ts';
import { type FlightMember, flightRecordName, flightRecords } from './flight-records.ts';
import { cpuWatch } from './hang/cpu-watch.ts';
import type { Hang } from './hang/find-hang.ts';
import { hangText } from './hang/hang-text.ts';
import { hangWatch } from './hang/hang-watch.ts';
import { type StartupListeners, startupWatch } from './hang/startup-watch.ts';

/**
 * Detects when training hangs, and names the rank or lost message that causes it. After a hang or a dead worker, it
 * saves a flight record: a file with each worker's last operations, like PyTorch's flight recorder. Workers report
 * their `whereabouts` (current phase and pending collective ops) every second. A generation is one process group, which
 * lasts until a worker joins or leaves.
 */
export interface HealthMonitor {
  /** Handles a worker's message, and returns whether no other part of the job needs it. */
  message(from: string, message: ControlMessage): boolean;
  tick(): void;
  /** Handles an event of events.jsonl. When a worker dies, the survivors are asked for their flight records. */
  event(event: string, fields: Readonly<Record<string, unknown>>): void;
  /** Writes the flight record of a failed run, after its workers have exited. */
  failed(cause: string): void;
}

export interface HealthMonitorDependencies {
  readonly reporter: Reporter;
  readonly metrics: CoordinatorMetrics;
  readonly directory: RunDirectory;
  readonly requestFlightRecord: (id: string) => void;
  /** Reports a hang that will not resolve itself. */
  readonly onPermanentHang: (reason: string, late: StuckRanks) => void;
  readonly state: () => MembershipState;
  readonly nowMs: () => number;
}

/** Only this many lost workers get a flight record, so that a run on preemptible hosts does not fill its disk. */
const MAX_LOST_WORKER_RECORDS = 16;
/** In a larger run, the workers that one generation loses together, such as those of a node, share one record. */
const MAX_WORKERS_FOR_OWN_RECORD = 64;

export function healthMonitor(dependencies: HealthMonitorDependencies): HealthMonitor {
  const { reporter, directory, requestFlightRecord, state, nowMs } = dependencies;
  /** The members of the last generation that trained, including lost ones. */
  let lastTrainingMembers: readonly FlightMember[] | null = null;
  let numLostWorkers = 0;
  let trainedGeneration = 0;
  /** The last generation in which a lost worker caused a flight record. */
  let recordedGeneration = 0;
  const { numMicroBatches, shares, hangTimeoutMs = DEFAULT_TIMEOUTS.hangTimeoutMs } = state().settings;
  // `flights` and `trainingWatch` need each other. This callback runs only after both exist.
  const recordAll = (cause: string): void => void flights.collect(cause, toFlightMembers(state().members));
  const cpu = cpuWatch();
  const trainingWatch = hangWatch(
    // Equal shares divide the work as finely as micro-batches of one image would.
    shares?.globalBatch ?? numMicroBatches,
    hangHandlers(dependencies, recordAll),
    hangTimeoutMs / 1000,
    cpu,
    () => outageSeconds(state()),
  );
  const startup = startupWatch(startupHandlers(dependencies), hangTimeoutMs / 1000, cpu);
  const flights = flightRecords({
    request: requestFlightRecord,
    nowMs,
    date: () => new Date(),
    latest: (id) => trainingWatch.latest(id, nowMs()),
    store: (name, text) => directory.write(name, text),
    onWritten(name) {
      directory.log('flight record', { file: name });
      reporter.note(`The workers' last operations are recorded in ${directory.path}/${name}`);
    },
    failed: (text) => reporter.warn(text),
    firstNumber: nextRecordNumber(directory.path),
  });
  /** Returns the members that are training now, and remembers them unless there are none. */
  const updateTrainingMembers = (): readonly MemberState[] => {
    const now = state();
    const training = isTraining(now) ? now.members.filter(isInGeneration) : [];
    if (training.length > 0) [lastTrainingMembers, trainedGeneration] = [toFlightMembers(training), now.generation];
    return training;
  };
  return {
    message(from, message) {
      if (message.kind === 'whereabouts') trainingWatch.receive(from, message.body, nowMs());
      if (message.kind === 'flightRecord') flights.receive(from, message.body);
      if (message.kind === 'progress') trainingWatch.applied(message.body);
      if (message.kind === 'heartbeat') {
        const { cpuSeconds = 0 } = message.body;
        if (cpuSeconds > 0) cpu.receive(from, cpuSeconds, nowMs());
        startup.receive(from, message.body, nowMs());
      }
      return message.kind === 'whereabouts' || message.kind === 'flightRecord';
    },
    tick() {
      trainingWatch.tick(updateTrainingMembers(), nowMs());
      startup.tick(state(), nowMs());
    },
    event(event, { host, pid, code, reason }) {
      // A worker may be lost before the next tick, so the members are recorded at once.
      if (event === 'training started' || event === 'generation committed') updateTrainingMembers();
      // A worker that reported its own error, such as a corrupt image, needs no flight record to explain it.
      if (event !== 'worker lost' || !WORKER_LOSS_CODES.includes(String(code)) || lastTrainingMembers === null) return;
      if (lastTrainingMembers.length > MAX_WORKERS_FOR_OWN_RECORD && recordedGeneration === trainedGeneration) return;
      // Losing a worker that did not train affects no other.
      if (!lastTrainingMembers.some((member) => member.host === host && member.pid === pid)) return;
      numLostWorkers++;
      if (numLostWorkers > MAX_LOST_WORKER_RECORDS) return;
      recordedGeneration = trainedGeneration;
      const present = new Set(state().members.map(({ id }) => id));
      const survivors = lastTrainingMembers.filter(({ id }) => present.has(id));
      void flights.collect(String(reason), lastTrainingMembers, survivors);
    },
    failed: (cause) => flights.write(cause, lastTrainingMembers ?? toFlightMembers(state().members)),
  };
}

/** Returns how long the workers' connections wait for a network that is down, or 0 if they use none. */
function outageSeconds({ prepared, settings }: MembershipState): number {
  const usesNetwork = prepared?.members.some(
    ({ endpoints: [first] }) => first !== undefined && !isLocalEndpoint(first),
  );
  if (usesNetwork !== true) return 0;
  return (peerTimeoutMs(settings) + (settings.hasShardedHead ? SHARD_PATIENCE_MS : 0)) / 1000;
}

/** Returns the callbacks that report each stage of a hang. `recordAll` saves a flight record of all workers. */
function hangHandlers(
  { reporter, metrics, directory, onPermanentHang }: HealthMonitorDependencies,
  recordAll: (cause: string) => void,
): Parameters<typeof hangWatch>[1] {
  return {
    began(hang) {
      const text = hangText(hang);
      metrics.hang(hang.cause.kind);
      directory.log('hang', { text, ...hang });
      reporter.warn(text);
      recordAll(text);
    },
    becamePermanent: (hang) => onPermanentHang(hangText(hang), stuckRanksOf(hang)),
    compiles(rank) {
      directory.log('compiling', { rank });
      reporter.event('compiling', { rank });
    },
    lasts: (seconds) => metrics.hangLasts(seconds),
    resumed(seconds) {
      directory.log('hang is over', { seconds });
      reporter.note(`Training continues after a hang of ${seconds.toFixed(0)} s.`);
    },
  };
}

function startupHandlers({
  reporter,
  metrics,
  directory,
  onPermanentHang,
}: HealthMonitorDependencies): StartupListeners {
  return {
    began(text) {
      metrics.hang('busy');
      directory.log('hang', { text });
      reporter.warn(text);
    },
    becamePermanent: (text) => onPermanentHang(text, 'all'),
    lasts: (seconds) => metrics.hangLasts(seconds),
  };
}

function toFlightMembers(members: readonly MemberState[]): FlightMember[] {
  return members.map(({ id, rank, join: { host, pid } }) => ({ id, rank, host, pid }));
}

/** Returns the rank that the others wait for, 'all', or null if the cause is no busy rank, such as a lost message. */
function stuckRanksOf({ cause, chain }: Hang): StuckRanks {
  if (cause.kind !== 'busy') return null;
  // `chain` lists the waiting ranks. If none waits, each is stuck by itself.
  return chain.length > 0 ? cause.rank : 'all';
}

/** Returns the first number that no file has. After a failover the folder may already hold some. */
function nextRecordNumber(folder: string): number {
  for (let number = 1; ; number++) if (!existsSync(`${folder}/${flightRecordName(number)}`)) return number;
}
