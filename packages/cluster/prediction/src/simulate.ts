import { type Cluster, hostsOf, problemsOf, type Strategy } from './cluster.ts';
import { collectiveRanks } from './collective-ranks.ts';
import { collectivesOf } from './collectives.ts';
import { type Computation, computation } from './computation.ts';
import { ScenarioError } from './errors.ts';
import { eventQueue } from './event-queue.ts';
import type { StepProfile } from './profile.ts';

/** The times of one simulated step. */
export interface SimulatedStep {
  /** The step time of the slowest rank. */
  readonly stepSeconds: number;
  /** The time at which the slowest rank's backward pass ends. */
  readonly backwardEndSeconds: number;
  /**
   * `reduceSeconds` is the time in which rank 0 had a gradient bucket in flight, including waits for other ranks.
   * `hiddenSeconds` is the part of it that overlapped the backward pass.
   */
  readonly reduceSeconds: number;
  readonly hiddenSeconds: number;
}

export interface SimulationOptions {
  /** Returns the factor on a rank's compute time. The default is 1 for all ranks. */
  readonly slowness?: (rank: number) => number;
  /** Simulates every rank, even if one host could represent all. */
  readonly everyRank?: boolean;
}

/**
 * Runs a discrete-event simulation of one data-parallel step: the passes, the gradient buckets on streams and links,
 * and the update. A lane is a stream, and an urgent op is one that blocks the pass, such as SyncBatchNorm's.
 *
 * If all ranks compute at the same speed, the hosts are interchangeable, and a host receives from one neighbor exactly
 * what it sends to another. One host whose messages loop back to it then represents all of them without error.
 *
 * @throws ScenarioError
 */
export function simulate(
  profile: StepProfile,
  cluster: Cluster,
  strategy: Strategy,
  { slowness, everyRank = false }: SimulationOptions = {},
): SimulatedStep {
  const problems = problemsOf(cluster, strategy);
  if (problems.length > 0) throw new ScenarioError(problems);
  const { perHost } = hostsOf(cluster);
  const numRanks = slowness === undefined && !everyRank ? perHost : cluster.workers;
  const collectives = collectivesOf(profile, cluster, strategy);
  const numBuckets = collectives.filter(({ isUrgent }) => !isUrgent).length;
  const events = eventQueue();
  const timer = allReduceTimer();
  /** Before its update, each rank waits for all buckets and for the end of its backward pass. */
  const numAwaited = Array<number>(numRanks).fill(numBuckets + 1);
  let backwardEndSeconds = 0;
  let stepSeconds = 0;

  const applyUpdate = (): void => {
    stepSeconds = Math.max(stepSeconds, events.nowSeconds + profile.applySeconds);
  };
  const onBucketOrBackwardEnd = (rank: number): void => {
    const left = (numAwaited[rank] ?? 0) - 1;
    numAwaited[rank] = left;
    // After its last bucket, a rank hashes its weights and takes the gradient norm, which lasts `settleSeconds`.
    if (left === 0) events.at(events.nowSeconds + profile.settleSeconds, applyUpdate);
  };

  // Two simulations call each other: `communication` runs the collective ops, and `passes` (below) the computation.
  const communication = collectiveRanks({
    collectives,
    cluster,
    numRanks,
    perHost,
    // Urgent ops have one stream of their own.
    numLanes: strategy.lanes + 1,
    events,
    onBegin(rank, { isUrgent }) {
      if (rank === 0 && !isUrgent) timer.begins(events.nowSeconds);
    },
    onEnd(rank, { isUrgent }) {
      if (isUrgent) passes.resume(rank);
      else {
        if (rank === 0) timer.ends(events.nowSeconds);
        onBucketOrBackwardEnd(rank);
      }
    },
  });
  // At each mark an op's input is ready, and a blocking op pauses the rank until `resume`.
  const passes: Computation = computation({
    numRanks,
    marks: collectives
      .map((op) => ({ atSeconds: op.readySeconds, collective: op.index, isBlocking: op.isUrgent }))
      .sort((a, b) => a.atSeconds - b.atSeconds),
    computeSeconds: strategy.accumulation * profile.computeSeconds,
    beginSeconds: strategy.accumulation * profile.dataSeconds,
    slowness: slowness ?? (() => 1),
    events,
    onReady: (rank, collective) => communication.ready(rank, collective),
    onEnd(rank) {
      backwardEndSeconds = Math.max(backwardEndSeconds, events.nowSeconds);
      if (rank === 0) timer.backwardEnds(events.nowSeconds);
      onBucketOrBackwardEnd(rank);
    },
  });

  passes.begin();
  events.run();
  return { stepSeconds, backwardEndSeconds, ...timer.totals() };
}

/** Sums the time in which a rank had at least one gradient bucket in flight. */
interface AllReduceTimer {
  begins(nowSeconds: number): void;
  ends(nowSeconds: number): void;
  /** Marks the end of the backward pass, after which the all-reduce is exposed. */
  backwardEnds(nowSeconds: number): void;
  totals(): { readonly reduceSeconds: number; readonly hiddenSeconds: number };
}

function allReduceTimer(): AllReduceTimer {
  let numInFlight = 0;
  let lastChangeSeconds = 0;
  let reduceSeconds = 0;
  let hiddenSeconds: number | undefined;
  const busySecondsAt = (nowSeconds: number) => reduceSeconds + (numInFlight > 0 ? nowSeconds - lastChangeSeconds : 0);
  return {
    begins(nowSeconds) {
      reduceSeconds = busySecondsAt(nowSeconds);
      lastChangeSeconds = nowSeconds;
      numInFlight++;
    },
    ends(nowSeconds) {
      reduceSeconds = busySecondsAt(nowSeconds);
      lastChangeSeconds = nowSeconds;
      numInFlight--;
    },
    backwardEnds: (nowSeconds) => void (hiddenSeconds = busySecondsAt(nowSeconds)),
    totals: () => ({ reduceSeconds, hiddenSeconds: hiddenSeconds ?? 0 }),
  };
}
