import { expect, it } from 'vitest';
import { runSchedule } from '../src/simulation/run-schedule.ts';
import { describeSchedule, drawChanges, drawOneWayLinks, drawOutages, type Fault } from '../src/simulation/schedule.ts';

const NUM_SCHEDULES = 12;

it('trains with every wanted worker once the power losses have passed, and loses no step by growing', async () => {
  let numGrowths = 0;
  for (let seed = 1; seed <= NUM_SCHEDULES; seed++) {
    const schedule = drawOutages(seed);
    const { problem, last, tally } = await runSchedule(schedule);
    expect.soft(problem, [...describeSchedule(schedule), ...last].join('\n')).toBeNull();
    numGrowths += tally.growths;
  }
  expect(numGrowths).toBeGreaterThan(NUM_SCHEDULES / 4);
}, 900_000);

it('keeps every row and every step of a sharded head through its changes, unless a holder dies', async () => {
  for (let seed = 5; seed <= 80; seed++) {
    const schedule = drawChanges(seed);
    const { problem, last } = await runSchedule(schedule);
    expect.soft(problem, [...describeSchedule(schedule), ...last].join('\n')).toBeNull();
  }
}, 900_000);

it('trains, ends or raises an alert behind one-way links, and keeps the last copy of the weights', async () => {
  for (let seed = 1; seed <= 40; seed++) {
    const schedule = drawOneWayLinks(seed);
    const { problem, last } = await runSchedule(schedule);
    expect.soft(problem, [...describeSchedule(schedule), ...last].join('\n')).toBeNull();
  }
}, 900_000);

it('finishes a sharded run without periodic checkpoints, beside a host that dies whenever it trains', async () => {
  const { seed, cluster } = drawOutages(1);
  const settings = { ...cluster, isSharded: true, isLaunched: false, numWorkers: 2, checkpointEvery: 1_000 };
  const loss: Fault = { kind: 'power loss', atMs: 0, when: '', who: 1, other: 0, forMs: 45_000, isOneWay: false };
  const faults = Array.from({ length: 100 }, (_, index) => ({ ...loss, atMs: 20_000 + 90_000 * index }));
  const { problem, last, virtualMs, tally } = await runSchedule({ seed, cluster: settings, faults });
  expect(problem, last.join('\n')).toBeNull();
  expect(tally.growths).toBeGreaterThan(1);
  expect(virtualMs).toBeLessThan(2 * settings.totalSteps * settings.computeMs);
});
