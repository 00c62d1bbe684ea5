// The real worker and coordinator meet a signal at the worst moments, in virtual time. The simulation kills each leaver at
// its deadline, and checks its invariants.
import { describe, expect, it } from 'vitest';
import { runSchedule } from '../src/simulation/run-schedule.ts';
import { type ClusterSettings, describeSchedule, drawNotices, type Fault } from '../src/simulation/schedule.ts';

const CLUSTER: ClusterSettings = {
  isLaunched: false,
  isSharded: true,
  numWorkers: 3,
  minWorkers: 1,
  maxWorkers: 3,
  dwellMs: 0,
  waitMs: 60_000,
  totalSteps: 30,
  computeMs: 2_000,
  buildMs: 1_000,
  notFiniteOneIn: 0,
  disk: { valuesMs: 200, flushMs: 200 },
  headMs: 300,
  checkpointEvery: 1_000,
  checkpointEveryMs: 0,
  keepEvery: 0,
  validateEvery: 0,
  validationMs: 500,
  fewestWorkers: { forRows: 1, forStep: 1 },
};
const SLOW_ROWS = { valuesMs: 40_000, flushMs: 200 };
const SLOW_FLUSH = { valuesMs: 200, flushMs: 40_000 };

/** A fault strikes at that second, or at the next message of a kind after it. `who` is a place among the living workers. */
const at = (seconds: number, kind: Fault['kind'], who = 0, when = ''): Fault => ({
  kind,
  atMs: 1_000 * seconds,
  when,
  who,
  other: 30,
  forMs: 100_000,
  isOneWay: false,
});

/** Returns the simulation's log, after asserting that it has kept all invariants. */
async function play(settings: Partial<ClusterSettings>, ...faults: Fault[]): Promise<string> {
  const lines: string[] = [];
  const schedule = { seed: 1, cluster: { ...CLUSTER, ...settings }, faults };
  const { problem, last, faults: happened } = await runSchedule(schedule, { tell: (line) => lines.push(line) });
  expect(problem, last.join('\n')).toBeNull();
  expect(Object.values(happened).reduce((sum, times) => sum + times, 0)).toBe(faults.length);
  return lines.join('\n');
}

describe('a leaver loses no step', () => {
  it.each<[string, Partial<ClusterSettings>, ...Fault[]]>([
    ['during a permanent checkpoint', { disk: SLOW_ROWS, keepEvery: 12 }, at(30, 'drain', 1)],
    ['during the best checkpoint', { disk: SLOW_ROWS, validateEvery: 12 }, at(30, 'drain', 1)],
    [
      'as the third during checkpoints',
      { disk: SLOW_ROWS, numWorkers: 4, maxWorkers: 4, checkpointEvery: 4 },
      at(14, 'drain', 3),
      at(28, 'drain', 2),
      at(42, 'drain', 1),
    ],
    ['beside a spare that it cannot reach', {}, at(6, 'cut-off spare'), at(12, 'drain', 1)],
    ['during a join', { maxWorkers: 4, headMs: 60_000 }, at(6, 'join'), at(11, 'drain', 0)],
    ['if the others hold its rows but no step', { fewestWorkers: { forRows: 1, forStep: 3 } }, at(9, 'drain', 1)],
    ['if the others cannot hold its rows', { fewestWorkers: { forRows: 3, forStep: 3 } }, at(9, 'drain', 1)],
    [
      'with the only replicated head',
      { isSharded: false, numWorkers: 1, maxWorkers: 1 },
      at(4, 'join'),
      at(9, 'drain'),
    ],
  ])('%s', async (_when, settings, ...faults) => {
    await play(settings, ...faults);
  });
});

it("keeps a stop's checkpoint that has all its rows when another rank dies", async () => {
  const log = await play({ disk: SLOW_FLUSH }, at(9, 'end the run'), at(10, 'kill a rank after its rows'));
  expect(log).toContain('run 1 ended: cancelled');
});

it('counts the interval between checkpoints from the saved step', async () => {
  await play({ disk: SLOW_ROWS, checkpointEveryMs: 30_000, totalSteps: 80 });
});

it('keeps every invariant under seeded leaves, joins and stops', async () => {
  for (let seed = 1; seed <= 40; seed++) {
    const schedule = drawNotices(seed);
    const { problem, last } = await runSchedule(schedule);
    expect(problem, [...describeSchedule(schedule), ...last].join('\n')).toBeNull();
  }
});
