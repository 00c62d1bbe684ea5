import { isInGeneration, isQuarantined, type MembershipState } from '@circlet/coordinator/simulation';
import { SHARD_PATIENCE_MS } from '@circlet/protocol/internal';
import type { Clock } from './clock.ts';
import type { Network } from './network.ts';
import type { ClusterSettings } from './schedule.ts';
import type { SimulatedWorker } from './worker.ts';

/** Checks that training makes progress whenever enough healthy workers exist, and that all of them come to train. */
export interface Liveness {
  /** Runs the check. It is called at every tick. */
  tick(): void;
  /** Records that a step was applied, or that the run has ended. */
  progressed(): void;
  /** Records a fault that may end the current process group. */
  disturbed(): void;
  /** Returns whether the required number of workers has been healthy for this long. */
  hasHadEnoughFor(ms: number): boolean;
}

/** A worker that has been healthy for this long has joined and compiled, even if it was dropped before. */
const SETTLED_MS = 40_000;
/** Without faults, abandoning a group, forming the next one and applying a step takes at most this long. */
const CALM_MS = 60_000;
/** Each fault may add this delay, for a heartbeat timeout, a group that fails to form and a state transfer. */
const EACH_MS = 30_000;
/** Apart from the pause after a setback, a healthy worker waits at most this long until it trains. */
const GROWTH_MS = 120_000;

/** Returns the time of a checkpoint, whose rows cross the network and are then written, flushed and verified. */
export function checkpointMs({ isSharded, headMs, disk }: ClusterSettings): number {
  return (isSharded === true ? headMs : 0) + disk.valuesMs + disk.flushMs;
}

/** Returns the longest that a healthy run pauses, which is at its end: for two checkpoints, the model and its scores. */
export function longestPauseMs(settings: ClusterSettings): number {
  return 5 * checkpointMs(settings) + 3 * settings.validationMs;
}

export function watchLiveness(dependencies: {
  readonly clock: Clock;
  readonly network: Network;
  readonly state: () => MembershipState;
  readonly workers: () => readonly SimulatedWorker[];
  readonly settings: ClusterSettings;
  readonly fail: (invariant: string, text: string) => void;
}): Liveness {
  const { clock, network, state, workers, settings: cluster, fail } = dependencies;
  const { computeMs: stepMs } = cluster;
  const pauseMs = longestPauseMs(cluster);
  /** Since when a healthy worker that the run wants has been idle, without a fault in between. */
  let idleSinceMs: number | null = null;
  let enoughSinceMs: number | null = null;
  let progressMs = 0;
  let numDisturbed = 0;
  const disturbedMs = new Map<string, number>();
  const disturbed = (): void => {
    numDisturbed++;
    idleSinceMs = null;
  };
  network.onChange(() => {
    disturbed();
    for (const { process } of workers()) {
      if (network.isTouched(process.place)) disturbedMs.set(process.place, clock.nowMs);
    }
  });

  const isWell = (worker: SimulatedWorker, now: MembershipState): boolean => {
    const { process, soundness, isLeaving, connection } = worker;
    const { isAlive, isStopped, slowness, place, sinceMs } = process;
    if (!isAlive || isStopped || slowness !== 1 || soundness !== 'sound' || isLeaving) return false;
    if (network.isTouched(place)) return false;
    if (clock.nowMs - Math.max(sinceMs, disturbedMs.get(place) ?? 0) < SETTLED_MS) return false;
    const member = now.members.find(({ id }) => id === connection);
    return member === undefined || !isQuarantined(now, member, clock.nowMs);
  };
  const checkIdleWorkers = (now: MembershipState, numWell: number): void => {
    const [numTraining, numWanted] = [now.members.filter(isInGeneration).length, Math.min(numWell, cluster.maxWorkers)];
    idleSinceMs =
      now.hasTrained && now.phase !== 'ended' && numTraining < numWanted ? (idleSinceMs ?? clock.nowMs) : null;
    const allowedMs = GROWTH_MS + pauseMs + cluster.waitMs * 2 ** (now.growth?.setbacks ?? 0);
    if (idleSinceMs !== null && clock.nowMs - idleSinceMs > allowedMs) {
      fail(
        'every worker trains',
        `${numTraining} of ${numWanted} healthy workers have trained for ${allowedMs / 1000} s`,
      );
    }
  };
  return {
    tick() {
      const now = state();
      const { settings, hasTrained, phase } = now;
      const required = hasTrained ? cluster.minWorkers : settings.numWorkers;
      const numWell = workers().filter((worker) => isWell(worker, now)).length;
      // A sharded head waits for a broken link rather than lose a shard. `watchAlerts` bounds that wait.
      if (
        settings.hasShardedHead &&
        now.failedGroups !== undefined &&
        workers().some(({ process }) => network.isTouched(process.place))
      )
        progressMs = clock.nowMs;
      checkIdleWorkers(now, numWell);
      if (phase === 'ended' || numWell < required) {
        enoughSinceMs = null;
        return;
      }
      if (enoughSinceMs === null) {
        enoughSinceMs = clock.nowMs;
        numDisturbed = 0;
      }
      const sinceMs = Math.max(enoughSinceMs, progressMs);
      // A sharded head waits for a silent rank before it gives its shard up.
      const waitMs = settings.hasShardedHead ? SHARD_PATIENCE_MS : 0;
      const allowedMs = CALM_MS + pauseMs + waitMs + 10 * stepMs + numDisturbed * (EACH_MS + 4 * stepMs);
      if (clock.nowMs - sinceMs > allowedMs) {
        fail(
          'progress',
          `no step for ${Math.round((clock.nowMs - sinceMs) / 1000)} s, though ${required} workers are well (phase ${phase}, generation ${now.generation})`,
        );
      }
    },
    progressed() {
      progressMs = clock.nowMs;
      numDisturbed = 0;
    },
    disturbed,
    hasHadEnoughFor: (ms) => enoughSinceMs !== null && clock.nowMs - enoughSinceMs >= ms,
  };
}
