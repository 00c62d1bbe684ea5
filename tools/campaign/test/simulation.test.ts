import { describe, expect, it } from 'vitest';
import { virtualClock } from '../src/simulation/clock.ts';
import { runSchedule } from '../src/simulation/run-schedule.ts';
import { drawChanges, drawNotices, drawSchedule } from '../src/simulation/schedule.ts';

// A slice of what `npx nx run test:campaign --only=simulation` tries at full size.

const SLICE = 12;
const FIRST_SEED = 20_261_127;

describe('a simulated cluster', () => {
  it.each([false, true])('keeps every invariant under seeded faults, with head.sharded: %s', async (isSharded) => {
    const happened = new Set<string>();
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SLICE; seed++) {
      const drawn = drawSchedule(seed);
      const { problem, last, faults, tally } = await runSchedule({
        ...drawn,
        cluster: { ...drawn.cluster, isSharded },
      });
      expect(problem, `--seed=${seed}\n${last.join('\n')}`).toBeNull();
      expect(tally.steps).toBeGreaterThan(0);
      Object.keys(faults).forEach((kind) => happened.add(kind));
    }
    expect(happened.size).toBeGreaterThan(5);
  });

  it('moves the rows of a sharded head through seeded joins, leaves and deaths, and notices if it does not', async () => {
    let [numGrowths, numHandOvers] = [0, 0];
    for (let seed = 1; seed <= 4; seed++) {
      const { problem, last, tally } = await runSchedule(drawChanges(seed));
      expect(problem, `seed ${seed}\n${last.join('\n')}`).toBeNull();
      [numGrowths, numHandOvers] = [numGrowths + tally.growths, numHandOvers + tally.handOvers];
    }
    expect(Math.min(numGrowths, numHandOvers)).toBeGreaterThan(1);
    const { problem } = await runSchedule(drawChanges(1), { plant: 'drop-new-rows' });
    expect(problem).toMatchObject({ invariant: 'whole head' });
  });

  it.each([
    ['a leaver does not wait for a spare that is cut off', 49],
    ['the head is not restored on too few workers', 901_044],
    ['a newcomer may enter before a second checkpoint of a saved step', 905_868],
  ])('keeps every invariant when %s', async (_what, seed) => {
    const { problem, last } = await runSchedule(drawNotices(seed));
    expect(problem, last.join('\n')).toBeNull();
  });

  it('plays the same schedule the same way', async () => {
    const lines = async (seed: number): Promise<string[]> => {
      const all: string[] = [];
      await runSchedule(drawSchedule(seed), { tell: (line) => all.push(line) });
      return all;
    };
    const once = await lines(3);
    expect(await lines(3)).toEqual(once);
    expect(await lines(4)).not.toEqual(once);
  });

  it('draws clusters of 2 to 64 workers', () => {
    const sizes = Array.from({ length: 2_000 }, (_, seed) => drawSchedule(seed).cluster.numWorkers);
    expect([Math.min(...sizes), Math.max(...sizes)]).toEqual([2, 64]);
  });
});

describe('virtual time', () => {
  it('runs events in order of time and then of scheduling, and skips cancelled ones', () => {
    const clock = virtualClock();
    const seen: string[] = [];
    const note = (text: string) => () => void seen.push(`${clock.nowMs} ${text}`);
    clock.after(5, note('late'));
    clock.after(1, note('first'));
    clock.after(1, () => clock.after(0, note('at once')));
    clock.after(3, note('never'))();
    for (let delay = 20; delay > 10; delay--) clock.after(delay, note('row'));
    while (clock.advance());
    const row = Array.from({ length: 10 }, (_, at) => `${11 + at} row`);
    expect(seen).toEqual(['1 first', '1 at once', '5 late', ...row]);
  });
});
