import { Counter, Gauge, Histogram, type Registry } from 'prom-client';
import { ERROR_CODES } from '../../error-codes.ts';
import { hasCommitted, isTraining, type MemberState, type MembershipState } from '../membership/state.ts';

/**
 * The Prometheus metrics of elastic training: members, lost workers and recovery time. A generation is one process
 * group, which lasts until a worker joins or leaves. The ledger is the log of trained samples.
 */
export interface ClusterMetrics {
  /** Updates the metrics after a change in the coordinator's record of which workers belong to the run. */
  changed(before: MembershipState, after: MembershipState, nowMs: number): void;
  /** Records an optimizer step, which ends a recovery once the new generation has started. */
  applied(nowMs: number): void;
  /** Counts a lost worker by its error code. */
  lost(code: string): void;
  /** Sets the number of samples that the ledger covers, and adds the steps rolled back since the last call. */
  ledger(position: number, abandonedSteps: number): void;
}

/** The buckets span 0.1 s, for copying a peer's weights, to 100 s, for restoring a checkpoint from a slow disk. */
const RECOVERY_BUCKETS = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100];

const MEMBER_STATES = ['building', 'waiting', 'preparing', 'training', 'leaving', 'finished'] as const;
type MemberStateLabel = (typeof MEMBER_STATES)[number];

/** The error codes of lost workers that the coordinator detects itself, unlike errors that a worker reports. */
export const WORKER_LOSS_CODES: readonly string[] = [
  'CIRCLET_COORDINATOR_WORKER_LOST',
  'CIRCLET_COORDINATOR_WORKER_SILENT',
];

/** Maps unknown label values to `other`. Workers can send any text, and each value would be a permanent series. */
export function boundedLabel(known: Iterable<string>, name: string): string {
  for (const one of known) if (one === name) return name;
  return 'other';
}

export function clusterMetrics(registry: Registry): ClusterMetrics {
  const registers = [registry];
  // These gauges are computed at scrape time, because the state changes with every message.
  let latest: MembershipState | null = null;
  new Gauge({
    name: 'circlet_members',
    help: 'Number of joined workers by state: "building" their graphs, "waiting" for the next generation, "preparing", "training", "leaving" or "finished".',
    labelNames: ['state'],
    registers,
    collect() {
      const membership = latest;
      if (membership === null) return;
      const labels = membership.members.map((member) => stateLabelOf(member, membership));
      for (const state of MEMBER_STATES) this.set({ state }, labels.filter((other) => other === state).length);
    },
  });
  new Gauge({
    name: 'circlet_workers',
    help: 'Number of workers that have joined the run.',
    registers,
    collect() {
      this.set(latest?.members.length ?? 0);
    },
  });
  new Gauge({
    name: 'circlet_generation',
    help: 'Number of the current generation, or 0 before the first. Each change of the process group starts a new one.',
    registers,
    collect() {
      this.set(latest?.generation ?? 0);
    },
  });
  const abandonedGenerations = new Counter({
    name: 'circlet_generations_abandoned_total',
    help: 'Generations that were aborted in the middle of a step because a worker was lost. That step was discarded.',
    registers,
  });
  const lost = new Counter({
    name: 'circlet_workers_lost_total',
    help: 'Workers that were lost during the run, by error code. Unknown codes count as "other".',
    labelNames: ['code'],
    registers,
  });
  const recovery = new Histogram({
    name: 'circlet_recovery_seconds',
    help: 'Time from an aborted generation to the next optimizer step.',
    buckets: RECOVERY_BUCKETS,
    registers,
  });
  const planned = new Gauge({
    name: 'circlet_steps_planned',
    help: 'Total number of steps that the run will train, or 0 until the workers know it.',
    registers,
  });
  const position = new Gauge({
    name: 'circlet_ledger_position',
    help: 'Position in the global sample order up to which the ledger accounts for every sample.',
    registers,
  });
  const abandonedSteps = new Counter({
    name: 'circlet_steps_abandoned_total',
    help: 'Optimizer steps that are trained again because their weights were lost with their workers.',
    registers,
  });
  // The series start at 0, because Prometheus sees no increase in one that first appears as 1.
  for (const code of WORKER_LOSS_CODES) lost.inc({ code }, 0);
  let recoveringSinceMs: number | null = null;
  let hasNextGenerationStarted = false;
  return {
    changed(before, after, nowMs) {
      latest = after;
      const total = isTraining(after)
        ? after.members.find(({ ready }) => ready !== null)?.ready?.totalSteps
        : undefined;
      if (total !== undefined) planned.set(total);
      // A generation that ends between two steps discards no work, so it does not count as abandoned.
      if (isTraining(before) && !isTraining(after) && isAbandoned(before, after)) {
        abandonedGenerations.inc();
        recoveringSinceMs ??= nowMs;
        hasNextGenerationStarted = false;
      }
      if (hasCommitted(before, after)) hasNextGenerationStarted = true;
    },
    applied(nowMs) {
      if (recoveringSinceMs === null || !hasNextGenerationStarted) return;
      recovery.observe((nowMs - recoveringSinceMs) / 1000);
      recoveringSinceMs = null;
    },
    lost: (code) => lost.inc({ code: boundedLabel(ERROR_CODES, code) }),
    ledger(at, abandoned) {
      position.set(at);
      abandonedSteps.inc(abandoned);
    },
  };
}

/** Returns whether a generation was aborted in the middle of a step, instead of finishing that step first. */
function isAbandoned(before: MembershipState, after: MembershipState): boolean {
  // A planned end goes through `draining` and keeps its reason. An abort while draining overwrites it.
  return after.phase !== 'ended' && (before.phase === 'running' || after.cause !== before.cause);
}

function stateLabelOf(member: MemberState, state: MembershipState): MemberStateLabel {
  const { isLeaving, finished, waitingReport, rank, hasTrained } = member;
  if (finished !== null) return 'finished';
  if (isLeaving) return 'leaving';
  if (waitingReport !== null) return 'waiting';
  // A new worker has rank −1 until a generation includes it.
  if (rank < 0 && !hasTrained) return 'building';
  return isTraining(state) ? 'training' : 'preparing';
}
