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
/** With this seed, the second worker joins first. */
const RANK_0 = 1;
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
    ['during the best checkpoint', { disk: SLOW_ROWS, validateEvery: 12 }, at(30, 'drain', 2)],
    [
      'as the third during checkpoints',
      { disk: SLOW_ROWS, numWorkers: 4, maxWorkers: 4, checkpointEvery: 4 },
      at(14, 'drain', 3),
      at(28, 'drain', 2),
      at(42, 'drain', 1),
    ],
    [
      'while a permanent checkpoint waits for the one before it',
      { disk: SLOW_FLUSH, keepEvery: 2 },
      at(14, 'drain', 1),
    ],
    ['during the last checkpoint', { disk: SLOW_ROWS, totalSteps: 4 }, at(14, 'drain', 1)],
    [
      'during a precaution',
      { disk: SLOW_ROWS, fewestWorkers: { forRows: 1, forStep: 3 } },
      at(9, 'drain'),
      at(16, 'drain'),
    ],
    ['during a validation', { validateEvery: 3, validationMs: 30_000 }, at(12, 'drain', 1)],
    [
      'during that of a replicated head',
      { isSharded: false, validateEvery: 3, validationMs: 30_000 },
      at(12, 'drain', 1),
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

it('loses no step to a leaver at any moment near the end of a join', async () => {
  const settings = { numWorkers: 2, maxWorkers: 3, totalSteps: 6 };
  const joinMs = 1_000 * Number(/([\d.]+) decided: head resharded/.exec(await play(settings, at(3, 'join')))?.[1]);
  for (let offsetMs = 150; offsetMs < 450; offsetMs += 10)
    await play(settings, at(3, 'join'), { ...at(0, 'drain', 1), atMs: joinMs + offsetMs });
});

const stepsOf = (log: string, event: string): number[] =>
  [...log.matchAll(new RegExp(`decided: checkpoint ${event} {"step":(\\d+)`, 'g'))].map(([, step]) => Number(step));

it.each([
  ['finishes it, and nothing is owed', 6_000, [12, 20]],
  ['is killed, and the next rank 0 takes it again', 40_000, [16, 20]],
])('a rank 0 that leaves while it flushes a permanent checkpoint %s', async (_what, flushMs, saved) => {
  const log = await play(
    { disk: { valuesMs: 200, flushMs }, keepEvery: 12, totalSteps: 20 },
    at(20, 'drain', RANK_0, 'recorded'),
  );
  expect(stepsOf(log, 'saved')).toEqual(saved);
});

it('takes the best checkpoint again before a spare enters, and validates it', async () => {
  const log = await play({ disk: SLOW_ROWS, validateEvery: 12, totalSteps: 40 }, at(6, 'join'), at(32, 'drain', 1));
  expect(stepsOf(log, 'left out')).toEqual([12]);
  // No validation is scheduled at step 14, and its checkpoint has its rows before the spare enters.
  expect(log).toMatch(
    /"workers":2,"step":14(?:(?!applied step)[^])*says evaluation[^]*applied step 20 of generation 3[^]*"workers":3/,
  );
  expect(stepsOf(log, 'saved')[0]).toBe(14);
});

it('takes the best checkpoint again at its own step, if a second leaver has interrupted it there', async () => {
  const settings = { disk: SLOW_ROWS, numWorkers: 4, maxWorkers: 4, computeMs: 5_000, validateEvery: 4, totalSteps: 7 };
  const log = await play(settings, at(26, 'drain', 3), at(27, 'drain', 2, 'recorded'));
  const [, step] = stepsOf(log, 'left out');
  expect(stepsOf(log, 'saved')[0]).toBe(step);
});

it('saves the only replicated head if the spare that takes it over is asked to leave too', async () => {
  const settings = { isSharded: false, numWorkers: 1, maxWorkers: 1 };
  const log = await play(settings, at(4, 'join'), at(9, 'drain'), at(9, 'drain', 1, 'prepare'));
  expect(log).toContain('run 1 ended: stopped');
});

it('hands the only replicated head over to a spare that training had left behind', async () => {
  const settings = { isSharded: false, numWorkers: 2, maxWorkers: 2, totalSteps: 160, computeMs: 5_000 };
  const log = await play(settings, at(20, 'partition'), at(130, 'join'), at(800, 'drain', 0), at(800, 'drain', 2));
  expect(log).toContain('decided: set aside');
  expect(log).not.toContain('weights were lost');
});

it('takes the best checkpoint again if it was to replace a restored one of its step, and has given way', async () => {
  const settings = { disk: SLOW_ROWS, validateEvery: 3, validationMs: 10_000, totalSteps: 4 };
  const log = await play(settings, at(12, 'end the run'), at(80, 'drain', RANK_0, 'recorded'));
  expect(stepsOf(log, 'left out')).toEqual([3]);
  expect(stepsOf(log, 'saved')).toEqual([3, 3, 4]);
});

it('lets a newcomer wait for a checkpoint that is due at its step', async () => {
  const log = await play({ disk: SLOW_ROWS, checkpointEvery: 30, totalSteps: 58, maxWorkers: 4 }, at(65, 'join'));
  expect([stepsOf(log, 'left out'), stepsOf(log, 'saved')]).toEqual([[], [30, 58]]);
  expect(log).toContain('"workers":4,"step":47');
});

it('finishes a checkpoint after a reset', async () => {
  const log = await play({ disk: SLOW_ROWS, checkpointEvery: 20 }, at(50, 'reset'));
  expect(stepsOf(log, 'saved')).toEqual([20, 30]);
});

it('goes on if only the link that fetches the rows breaks, while the next permanent checkpoint waits for them', async () => {
  const [settings, partition] = [
    { disk: SLOW_ROWS, numWorkers: 4, maxWorkers: 4, keepEvery: 2, totalSteps: 6 },
    at(9, 'partition', RANK_0),
  ];
  for (const other of [0, 1, 2, 3]) await play(settings, { ...partition, other });
});

it('lets a rank 0 that was dropped during a checkpoint join again', async () => {
  const log = await play({ disk: SLOW_ROWS, checkpointEvery: 20 }, { ...at(50, 'cut off'), forMs: 130_000 });
  expect(log).toMatch(/100\.\d+ says join[^]*generation abandoned[^]*100\.\d+ says join/);
});

it('passes the age of the last checkpoint on to a worker that replaces all others', async () => {
  await play({ numWorkers: 1, maxWorkers: 1, checkpointEveryMs: 30_000 }, at(20, 'join'), at(25, 'drain'));
});

describe('a stop saves within its notice', () => {
  it.each<[string, Partial<ClusterSettings>, number[], ...Fault[]]>([
    ['early in a checkpoint', { disk: SLOW_ROWS, keepEvery: 12 }, [14], at(31, 'end the run')],
    ['late in a checkpoint', { disk: SLOW_ROWS, keepEvery: 12 }, [12, 24], at(54, 'end the run')],
    ['while one waits for another', { disk: SLOW_ROWS, keepEvery: 2 }, [4], at(14, 'end the run')],
    ['during the last checkpoint', { disk: SLOW_ROWS, totalSteps: 4 }, [4], at(14, 'end the run')],
    [
      'while the last one waits for another',
      { disk: SLOW_ROWS, keepEvery: 3, totalSteps: 4 },
      [4],
      at(14, 'end the run'),
    ],
    ['during a join', { maxWorkers: 4, headMs: 60_000 }, [3], at(6, 'join'), at(11, 'end the run')],
  ])('%s', async (_when, settings, saved, ...faults) => {
    expect(stepsOf(await play(settings, ...faults), 'saved').slice(0, saved.length)).toEqual(saved);
  });
});

it.each([
  ['drops the best checkpoint, and then delivers the last weights', 31, false],
  ['finishes the best checkpoint that has most of its rows, and delivers it', 54, true],
])('a stop %s', async (_what, seconds, isBestSaved) => {
  const log = await play({ disk: SLOW_ROWS, validateEvery: 12 }, at(seconds, 'end the run'));
  const [first = ''] = log.split('run 2 begins');
  expect([stepsOf(first, 'saved').includes(12), first.includes('says note')]).toEqual([isBestSaved, !isBestSaved]);
});

it("lets a stop go ahead of a leaver's slow checkpoint", async () => {
  const settings = { disk: { valuesMs: 200, flushMs: 6_000 }, keepEvery: 12, computeMs: 300, totalSteps: 99 };
  const log = await play(settings, at(6, 'drain', RANK_0), at(8, 'end the run'));
  expect(log).toContain('run 1 ended: stopped');
  expect(stepsOf(log, 'saved')).not.toContain(12);
});

it('writes the last checkpoint only once, if a leaver comes when it has all its rows', async () => {
  const log = await play({ disk: SLOW_FLUSH, totalSteps: 4 }, at(14, 'drain', 0));
  expect(stepsOf(log, 'saved')).toEqual([4]);
});

it("keeps a stop's checkpoint that has all its rows when another rank dies", async () => {
  const log = await play({ disk: SLOW_FLUSH }, at(9, 'end the run'), at(10, 'kill a rank after its rows'));
  expect(log).toContain('run 1 ended: cancelled');
});

it('counts the interval between checkpoints from the saved step', async () => {
  await play({ disk: SLOW_ROWS, checkpointEveryMs: 30_000, totalSteps: 80 });
});

it('keeps every invariant under seeded leaves, joins and stops', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const schedule = drawNotices(seed);
    const { problem, last } = await runSchedule(schedule);
    expect(problem, [...describeSchedule(schedule), ...last].join('\n')).toBeNull();
  }
});
