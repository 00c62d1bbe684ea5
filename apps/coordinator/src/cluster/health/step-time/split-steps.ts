import { median } from '@circlet/common';
import { NO_STEP_TIME, type StepTime } from '../../run-folder/step-time.ts';
import type { TimingReport } from '../stragglers/rank-timings.ts';

/** The seconds that one rank spent on one step. */
export interface RankStep {
  readonly data: number;
  /** The wait for collective ops, which includes that for the other ranks to reach them. */
  readonly wait: number;
  readonly compute: number;
  readonly hasCompiled?: boolean;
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
  const shortestWait = ranks.reduce((min, { wait }) => Math.min(min, wait), Infinity);
  // A single worker has no network, and waits only for its own device.
  const isAlone = ranks.length === 1;
  return {
    ...NO_STEP_TIME,
    steps: 1,
    computing: isAlone ? computing + shortestWait : computing,
    images: most(({ data, compute }) => data + compute) - longestCompute,
    network: isAlone ? 0 : shortestWait,
    slowerWorker: longestCompute - computing,
  };
}

/** The reports of all ranks arrive within seconds, so more steps than this wait only if a rank has stopped reporting. */
const MAX_INCOMPLETE_STEPS = 65_536;

/**
 * Returns a function that takes the reports of a process group's ranks, and returns the steps that a report completes.
 * They are split one by one, because sums would hide ranks that are late in turn. The group's first step is left
 * out, and so is every step in which any rank has compiled a graph.
 */
export function stepSplitter(worldSize: number): (report: TimingReport) => StepTime[] {
  const incomplete = new Map<number, RankStep[]>();
  let isFirstStep = true;
  return ({ lastStep, dataByStep = [], waitByStep = [], restByStep = [], compilingSteps = [] }) => {
    const completed: StepTime[] = [];
    for (const [at, compute] of restByStep.entries()) {
      const step = lastStep + 1 - restByStep.length + at;
      const ranks = incomplete.get(step) ?? [];
      ranks.push({
        data: seconds(dataByStep[at]),
        wait: seconds(waitByStep[at]),
        compute: seconds(compute),
        hasCompiled: compilingSteps.includes(step),
      });
      incomplete.set(step, ranks);
      if (ranks.length < worldSize) continue;
      incomplete.delete(step);
      if (!isFirstStep && !ranks.some(({ hasCompiled }) => hasCompiled)) completed.push(splitStep(ranks));
      isFirstStep = false;
    }
    if (incomplete.size > MAX_INCOMPLETE_STEPS) incomplete.clear();
    return completed;
  };
}

/** Returns the pauses between a report's steps. */
export function pausesOf({ validationSeconds, checkpointSeconds }: TimingReport): StepTime {
  return { ...NO_STEP_TIME, validation: seconds(validationSeconds), checkpoint: seconds(checkpointSeconds) };
}

function seconds(reported: number = 0): number {
  return Number.isFinite(reported) && reported > 0 ? reported : 0;
}
