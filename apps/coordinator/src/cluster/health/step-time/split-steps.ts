import { median } from '@circlet/common';
import type { StepTime } from '../../run-folder/step-time.ts';
import type { TimingReport } from '../stragglers/rank-timings.ts';

/** The seconds that one rank spent on one step. */
export interface RankStep {
  readonly data: number;
  /** The wait for collective ops, which includes that for the other ranks to reach them. */
  readonly wait: number;
  readonly compute: number;
}

/**
 * Splits one step's time by what would shorten it. A rank cannot tell why it waits in a collective op, so the ranks are
 * compared: the last one to arrive waits only for the network, and the others also wait for that rank.
 */
export function splitStep(ranks: readonly RankStep[]): StepTime {
  const most = (of: (rank: RankStep) => number): number => ranks.reduce((max, rank) => Math.max(max, of(rank)), 0);
  // Of two ranks, the faster one is the reference.
  const computing = median(
    ranks.map(({ compute }) => compute),
    'lower',
  );
  const longestCompute = most(({ compute }) => compute);
  return {
    steps: 1,
    computing,
    images: most(({ data, compute }) => data + compute) - longestCompute,
    network: ranks.length === 1 ? 0 : ranks.reduce((min, { wait }) => Math.min(min, wait), Infinity),
    slowerWorker: longestCompute - computing,
  };
}

/** The reports of all ranks arrive within seconds, so more steps than this wait only if a rank has stopped reporting. */
const MAX_INCOMPLETE_STEPS = 65_536;

/**
 * Returns a function that takes the reports of a process group's ranks, and returns the steps that a report completes.
 * They are split one by one, because sums would hide ranks that are late in turn.
 */
export function stepSplitter(worldSize: number): (report: TimingReport) => StepTime[] {
  const incomplete = new Map<number, RankStep[]>();
  let isFirstStep = true;
  return ({ lastStep, dataByStep = [], waitByStep = [], restByStep = [] }) => {
    const completed: StepTime[] = [];
    for (const [at, compute] of restByStep.entries()) {
      const step = lastStep + 1 - restByStep.length + at;
      const ranks = incomplete.get(step) ?? [];
      ranks.push({ data: seconds(dataByStep[at]), wait: seconds(waitByStep[at]), compute: seconds(compute) });
      incomplete.set(step, ranks);
      if (ranks.length < worldSize) continue;
      incomplete.delete(step);
      if (!isFirstStep) completed.push(splitStep(ranks));
      isFirstStep = false;
    }
    if (incomplete.size > MAX_INCOMPLETE_STEPS) incomplete.clear();
    return completed;
  };
}

function seconds(reported: number = 0): number {
  return Number.isFinite(reported) && reported > 0 ? reported : 0;
}
