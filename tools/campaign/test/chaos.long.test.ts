import { describe, expect, it } from 'vitest';
import { endurance } from '../src/chaos/endurance.ts';
import { runChaos } from '../src/chaos/run-chaos.ts';

const options = { size: 0, seed: 7, found: '', print: () => undefined };

describe('the campaigns of faults', { timeout: 600_000 }, () => {
  it('keep every promise in a slice of the endurance, with real processes', async () => {
    const { isGood, report } = await endurance.run(options);
    expect(isGood, report).toBe(true);
    expect(report).toMatch(/\b3 faults\b/);
  });

  it('fail where the program refuses the schedule, and report what was tried', async () => {
    const { isGood, report } = await runChaos({ schedule: ['at step 900 kill 2'], steps: 100, workers: 4 }, options);
    expect(isGood).toBe(false);
    expect(report).toMatch(/at step 900 kill 2[^]*\b100\b.*\b4\b.*\b7\b/);
  });
});
