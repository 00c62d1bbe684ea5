import { median } from '@circlet/common';
import { percent } from '@circlet/common/internal/rounded';
import type { Cause } from '../../output/report.ts';
import type { RankTimings } from './rank-timings.ts';

/** A rank, host or network link that all other ranks wait for. */
export interface Straggler {
  readonly rank: number;
  readonly cause: Cause;
  /** Names the slow part, such as `rank 3`, the link `edge 1→2`, or `host c` if a whole host is busy or loads slowly. */
  readonly who: string;
  /** The slowdown relative to the median rank, or to the median link. */
  readonly ratio: number;
  /** A sentence for the user. */
  readonly text: string;
}

/** A rank becomes a straggler when it is 1.25 times slower than the median, and remains one until below 1.12. */
export const ENTER_RATIO = 1.25;
export const STAY_RATIO = 1.12;
/** A straggler must delay the others by at least this fraction of a step. */
const MIN_STEP_FRACTION = 0.05;
/** With a pair-level loss, a rank with several micro-batches may repeat their forward passes, unlike a rank with one. */
const SECOND_PASS_FACTOR = 4 / 3;
/** A link that is busy for less than this fraction of the time is not the bottleneck. */
export const MIN_BUSY_FRACTION = 0.4;
/** A link this many times slower than the median one is slow. */
const EDGE_RATIO = 2;
/** Any of these marks a host as busy: its load average per core, or the fraction of time spent waiting or stolen. */
export const BUSY = { loadPerCore: 1.25, cpuPressure: 0.3, cpuSteal: 0.05 };

const dataWaitPerStep = ({ dataSeconds, steps }: RankTimings): number => dataSeconds / steps;
const computePerStep = ({ computeSeconds, steps }: RankTimings): number => computeSeconds / steps;
const loadingPerStep = ({ loadingSeconds = 0, steps }: RankTimings): number => loadingSeconds / steps;

/**
 * Finds the straggler over a round of steps, or returns null. The all-reduce makes every rank's step equally long, so
 * ranks are compared by their local time: waiting for data, and computing. If those are alike, a link may be slow.
 *
 * @param timings - The timings of all ranks over the same steps.
 * @param ratio - The slowdown relative to the median from which a rank is a straggler.
 */
export function findStraggler(timings: readonly RankTimings[], ratio: number = ENTER_RATIO): Straggler | null {
  if (timings.length < 2) return null;
  return slowRank(timings, ratio) ?? slowEdge(timings);
}

/** Returns the rank with the longest local time if it is slow enough. */
function slowRank(timings: readonly RankTimings[], minRatio: number): Straggler | null {
  const localSeconds = ({ dataSeconds, computeSeconds, steps }: RankTimings): number =>
    (dataSeconds + computeSeconds) / steps;
  const slowest = timings.reduce((a, b) => (localSeconds(b) > localSeconds(a) ? b : a));
  const others = timings.filter((timing) => timing !== slowest).map((timing) => withShareOf(slowest, timing));
  const typical = lowerMedian([slowest, ...others].map(localSeconds));
  const ratio = localSeconds(slowest) / typical;
  const isNoticeable = localSeconds(slowest) - typical >= MIN_STEP_FRACTION * (slowest.seconds / slowest.steps);
  const isSlow = ratio >= minRatio;
  if (!isSlow || !isNoticeable) return null;
  const straggler = diagnose(slowest, others, ratio);
  // If all ranks get their images equally slowly, only one waits for them, and the others catch up while they wait for it.
  // So the loaders' own times decide.
  const loadsAsFast = loadingPerStep(slowest) < minRatio * lowerMedian(others.map(loadingPerStep));
  return straggler.cause === 'input' && loadsAsFast ? null : straggler;
}

/** Returns the longest that a rank would take with the images of `busier`, which is not to blame for having more. */
function withShareOf(busier: RankTimings, timing: RankTimings): RankTimings {
  const factor = (busier.imagesPerStep ?? 1) / (timing.imagesPerStep ?? 1);
  if (factor <= 1) return timing;
  return {
    ...timing,
    computeSeconds: timing.computeSeconds * factor * (factor >= 2 ? SECOND_PASS_FACTOR : 1),
    loadingSeconds: (timing.loadingSeconds ?? 0) * factor,
  };
}

/** The cause is `input` if most of the delay is a wait for data, `host` if the host is overloaded, or `compute`. */
function diagnose(slowest: RankTimings, others: readonly RankTimings[], ratio: number): Straggler {
  const typicalCompute = lowerMedian(others.map(computePerStep));
  const computeDelay = computePerStep(slowest) - typicalCompute;
  const dataDelay = dataWaitPerStep(slowest) - lowerMedian(others.map(dataWaitPerStep));
  const { rank, host } = slowest;
  const where = `rank ${rank} on ${host}`;
  if (dataDelay > computeDelay) {
    const fraction = (timing: RankTimings): number => timing.dataSeconds / timing.seconds;
    const text =
      `${where} waits for data ${percent(fraction(slowest))} of its time, ` +
      `and the others ${percent(lowerMedian(others.map(fraction)))}: reading or decoding its images is slower`;
    // The ranks of a host share its disk, and take turns at being the slowest.
    const isOneOfSeveral = others.some((other) => other.host === host) && others.some((other) => other.host !== host);
    return { rank, cause: 'input', who: isOneOfSeveral ? `host ${host}` : `rank ${rank}`, ratio, text };
  }
  const computeRatio = computePerStep(slowest) / typicalCompute;
  const slower = `${where} takes ${computeRatio.toFixed(1)} times as long as the median to compute`;
  const isHost = isHostOverloaded(slowest, others);
  const why = isHost ? 'its host is busy with something else' : 'its device or its cores are slower';
  return {
    rank,
    cause: isHost ? 'host' : 'compute',
    who: isHost ? `host ${host}` : `rank ${rank}`,
    ratio,
    text: `${slower}: ${why} (${describeLoad(slowest)})`,
  };
}

/** Returns whether a rank's host has more load than the other hosts, and most of its other ranks are slow too. */
function isHostOverloaded({ host, load }: RankTimings, others: readonly RankTimings[]): boolean {
  const elsewhere = others.filter((other) => other.host !== host);
  if (elsewhere.length === 0) return false;
  const sameHostSeconds = lowerMedian(others.filter((other) => other.host === host).map(computePerStep));
  // If the rank is alone on its host, the median is NaN, so this check is skipped and the load decides.
  if (sameHostSeconds < STAY_RATIO * lowerMedian(elsewhere.map(computePerStep))) return false;
  // A measure must also be 50% above the other hosts' median, as training alone can keep every host busy.
  const exceeds = (of: (one: typeof load) => number, threshold: number): boolean =>
    of(load) >= threshold && of(load) >= 1.5 * lowerMedian(elsewhere.map((other) => of(other.load)));
  return (
    exceeds(({ load: runnable, cores }) => runnable / cores, BUSY.loadPerCore) ||
    exceeds(({ cpuPressure }) => cpuPressure, BUSY.cpuPressure) ||
    exceeds(({ cpuSteal }) => cpuSteal, BUSY.cpuSteal)
  );
}

function describeLoad({ load: { load: loadAverage, cores, cpuPressure, cpuSteal } }: RankTimings): string {
  return [
    `load ${loadAverage.toFixed(1)} on ${cores} core${cores === 1 ? '' : 's'}`,
    // A negative pressure means that it is unknown.
    ...(cpuPressure < 0 ? [] : [`processes wait for a core ${percent(cpuPressure)} of the time`]),
    ...(cpuSteal < BUSY.cpuSteal ? [] : [`other virtual machines steal ${percent(cpuSteal)} of the CPU time`]),
  ].join(', ');
}

/**
 * Finds a slow link of the all-reduce ring. All links carry the same bytes in a step, so a slow one is busy for longer.
 * A link's rate is its bytes divided by its busy time.
 */
function slowEdge(timings: readonly RankTimings[]): Straggler | null {
  const edges = timings.flatMap(({ rank, host, seconds, exchangedBytes, busySeconds }) =>
    // A rank that sends to several peers sends them unequal shares, so only its busiest link compares with the others'.
    [...busySeconds]
      .toSorted(([, a], [, b]) => b - a)
      .slice(0, 1)
      .map(([to, busy]) => ({
        ...{ rank, host, to, busyShare: busy / seconds },
        bytesPerSecond: bytesOnEdge(exchangedBytes, timings.length) / busy,
      })),
  );
  const slowest = edges.reduce<(typeof edges)[number] | null>(
    (a, b) => (a === null || b.bytesPerSecond < a.bytesPerSecond ? b : a),
    null,
  );
  const others = edges.filter((edge) => edge !== slowest).map(({ bytesPerSecond }) => bytesPerSecond);
  if (slowest === null || others.length === 0 || slowest.busyShare < MIN_BUSY_FRACTION) return null;
  const typical = lowerMedian(others);
  const ratio = typical / slowest.bytesPerSecond;
  if (ratio < EDGE_RATIO) return null;
  const { rank, to } = slowest;
  const ends = `${slowest.host} to ${timings.find((timing) => timing.rank === to)?.host ?? 'another host'}`;
  const text = `${edgeName(rank, to)} (${ends}) carries ${gigabytes(slowest.bytesPerSecond)} where the others carry ${gigabytes(typical)}: all ranks wait for it`;
  return { rank, cause: 'network', who: edgeName(rank, to), ratio, text };
}

/** Names a link, as in `Straggler.who`. */
export function edgeName(from: number, to: number): string {
  return `edge ${from}→${to}`;
}

/** Returns the bytes that each link carries in a ring all-reduce: 2(N − 1)/N of the buffer, for N ranks. */
export function bytesOnEdge(exchangedBytes: number, numRanks: number): number {
  return (exchangedBytes * 2 * (numRanks - 1)) / numRanks;
}

/** Returns the lower median, so that of two ranks the faster one is the reference. It is NaN for no values. */
function lowerMedian(values: readonly number[]): number {
  return median(values, 'lower');
}

function gigabytes(bytesPerSecond: number): string {
  return `${(bytesPerSecond / 1e9).toPrecision(2)} GB/s`;
}
