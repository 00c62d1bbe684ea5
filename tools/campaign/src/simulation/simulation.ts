import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Campaign } from '../campaign.ts';
import { watchCoverage } from '../coverage.ts';
import type { ScheduleResult } from './run-schedule.ts';
import {
  describeSchedule,
  drawChanges,
  drawNotices,
  drawOneWayLinks,
  drawOutages,
  drawSchedule,
  type Schedule,
} from './schedule.ts';
import { simulationTally } from './tally.ts';

/** A full campaign simulates this many schedules. */
const SCHEDULES = 10_000;
/** The campaign stops after this many failures, because more rarely add information. */
const MAX_FAILURES = 10;
/**
 * The campaign draws 20 schedules at a time. One cuts the power, one breaks links in one direction, and one strikes while
 * workers join or leave. Ten preempt workers, which are killed at a deadline, and seven mix all kinds of faults.
 */
const DRAWS = [
  drawOutages,
  drawOneWayLinks,
  drawChanges,
  ...new Array<typeof drawSchedule>(10).fill(drawNotices),
  ...new Array<typeof drawSchedule>(7).fill(drawSchedule),
];
const PROGRESS_INTERVAL = 1_000;

/** Coverage is reported for the coordinator's membership logic. */
const SOURCES: readonly string[] =
  'broken-links draining ending forming growing joining losing preparing sharded-head step ticking'
    .split(' ')
    .map((name) => `/coordinator/dist/cluster/membership/${name}.js`);

export const simulation: Campaign = {
  name: 'simulation',
  about: 'a simulated cluster under random faults, in virtual time',

  async run({ size, seed, workers, found, print }) {
    // The simulation creates thousands of errors for lost peers, whose stack traces would only cost time.
    Error.stackTraceLimit = 0;
    const coverage = watchCoverage();
    // The simulation is imported after coverage has started, so that all its lines are counted.
    const { runSchedule } = await import('./run-schedule.ts');
    const tally = simulationTally();
    const beginMs = performance.now();
    const begin = process.cpuUsage();
    const numSchedules = Math.max(1, Math.round(SCHEDULES * size));
    let numFailures = 0;
    for (let number = 0; number < numSchedules && numFailures < MAX_FAILURES; number++) {
      const draw = DRAWS[(seed + number) % DRAWS.length] ?? drawSchedule;
      const schedule = draw(seed + number, workers);
      const result = await runSchedule(schedule);
      tally.add(schedule, result);
      if (result.problem !== null) {
        numFailures++;
        print(await reportFailure(schedule, result, found, workers));
      }
      if ((number + 1) % PROGRESS_INTERVAL === 0) print(`${number + 1} schedules, ${numFailures} failures`);
    }
    const { user, system } = process.cpuUsage(begin);
    const seconds = (performance.now() - beginMs) / 1000;
    return { isGood: numFailures === 0, report: tally.report(seconds, (user + system) / 1e6, coverage.take(SOURCES)) };
  },

  async replay(path) {
    if (!existsSync(path) || basename(dirname(path)) !== 'simulation') return null;
    const { runSchedule } = await import('./run-schedule.ts');
    const schedule = JSON.parse(readFileSync(path, 'utf8')) as Schedule;
    const { problem, last } = await runSchedule(schedule);
    const text = problem === null ? 'nothing is violated' : `${problem.invariant}: ${problem.text}`;
    return { isGood: problem === null, report: [...describeSchedule(schedule), ...last, text].join('\n') };
  },
};

/** Shrinks and saves a failing schedule, and returns a report with its seed and the end of its log. */
async function reportFailure(
  schedule: Schedule,
  result: ScheduleResult,
  found: string,
  workers?: number,
): Promise<string> {
  const { shrink } = await import('./shrink.ts');
  const smallest = await shrink(schedule, result);
  const path = join(found, 'simulation', `seed-${schedule.seed}.json`);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${JSON.stringify(smallest.schedule, null, 2)}\n`);
  return [
    `seed ${schedule.seed}: ${result.problem?.invariant}: ${result.problem?.text}`,
    `  again: --only=simulation --seed=${schedule.seed} --size=${1 / SCHEDULES}${workers === undefined ? '' : ` --workers=${workers}`}`,
    `  with ${smallest.schedule.faults.length} of its ${schedule.faults.length} faults: --replay=${path}`,
    ...describeSchedule(smallest.schedule).map((line) => `  ${line}`),
    ...smallest.result.last.map((line) => `    ${line}`),
  ].join('\n');
}
