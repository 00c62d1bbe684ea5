import { describe, expect, it } from 'vitest';
import { runSchedule } from '../src/simulation/run-schedule.ts';
import { drawSchedule, type Schedule } from '../src/simulation/schedule.ts';
import { shrink } from '../src/simulation/shrink.ts';
import type { Plant } from '../src/simulation/worker.ts';

/** Which invariants may see each. */
const SEEN_BY: Readonly<Record<Plant, RegExp>> = {
  'apply-alone': /^(equal replicas|exactly once|same collectives|one history|ledger|one generation)$/,
  'no-fence': /^(equal replicas|one generation|one history|fence|ledger|progress|every worker trains)$/,
  'commit-once-one-is-ready': /^(one generation|equal replicas)$/,
  'rejoin-without-state': /^(equal replicas|one history|same collectives)$/,
  'forget-survivors': /^ledger$/,
  'commit-once': /^(progress|every worker trains|no needless end|trains, ends or alerts)$/,
};

describe('the invariants', () => {
  it.each(Object.keys(SEEN_BY) as Plant[])('detect the planted bug %s within a hundred schedules', async (plant) => {
    let found: { schedule: Schedule; invariant: string } | null = null;
    for (let seed = plant === 'forget-survivors' ? 40 : 1; seed <= 100 && found === null; seed++) {
      const schedule = smaller(drawSchedule(seed));
      const { problem } = await runSchedule(schedule, { plant });
      if (problem !== null) found = { schedule, invariant: problem.invariant };
    }
    expect(found?.invariant).toMatch(SEEN_BY[plant]);
    expect((await runSchedule(found?.schedule as Schedule)).problem).toBeNull();
  });

  it('are violated by as few faults as possible after shrinking', async () => {
    let schedule = smaller(drawSchedule(1));
    let result = await runSchedule(schedule, { plant: 'rejoin-without-state' });
    for (let seed = 2; result.problem === null || schedule.faults.length < 4; seed++) {
      expect(seed, 'no schedule with four faults or more shows the planted bug').toBeLessThan(1_000);
      schedule = smaller(drawSchedule(seed));
      result = await runSchedule(schedule, { plant: 'rejoin-without-state' });
    }
    const smallest = await shrink(schedule, result, 'rejoin-without-state');
    expect(smallest.schedule.faults.length).toBeLessThan(schedule.faults.length);
    expect(smallest.result.problem?.invariant).toBe(result.problem.invariant);
  });

  /** Large clusters find no more of these, and take longer. */
  function smaller(schedule: Schedule): Schedule {
    const { cluster } = schedule;
    const numWorkers = Math.min(cluster.numWorkers, 4);
    return { ...schedule, cluster: { ...cluster, numWorkers, minWorkers: Math.min(cluster.minWorkers, numWorkers) } };
  }
});
