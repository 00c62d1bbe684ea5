import { usageError } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { parseSchedule, RANDOM_KINDS } from '../../src/chaos/parse-schedule.ts';
import { planFaults } from '../../src/chaos/plan-faults.ts';
import { describeFault } from '../../src/chaos/schedule.ts';

const parse = (text: string) => parseSchedule(text, 'faults.txt', { workers: 4, steps: 1_000 });
const plan = (text: string, seed = 1) => planFaults(parse(text), { seed, steps: 1_000, workers: 4 });

describe('a schedule', () => {
  it.each([
    'kill 2',
    'stop 1',
    'stop 1 for 2.5 s',
    'continue 1',
    'slow 0 to 20 % for 3 s',
    'corrupt a frame of 3',
    'drop a link of any',
    'kill the coordinator',
    'fill the disk for 3 s',
  ])('parses the fault %s', (text) => {
    const [entry] = parse(`at step 40 ${text}`);
    expect(entry).toMatchObject({ line: 1, when: 'at', step: 40 });
    expect(entry?.when === 'at' && describeFault(entry.fault)).toBe(text);
  });

  it('may have comments, empty lines and any blanks', () => {
    expect(parse('# kills\n\n  at  step 40\tkill 2  # the third\n')).toEqual([
      { line: 3, when: 'at', step: 40, fault: { kind: 'kill', victim: 2 } },
    ]);
  });

  it('parses a period and its first step', () => {
    expect(plan('every 300 steps kill 2').map(({ step }) => step)).toEqual([300, 600, 900]);
    expect(plan('every 400 steps from 50 kill 2').map(({ step }) => step)).toEqual([50, 450, 850]);
  });

  it('is planned in the order of its steps, not of its lines', () => {
    const planned = plan('at step 90 kill 1\nat step 20 kill 2\nevery 50 steps kill 3');
    expect(planned.slice(0, 3).map(({ step }) => step)).toEqual([20, 50, 90]);
    expect(planned.map(({ waitsForAll }) => waitsForAll).slice(0, 3)).toEqual([false, true, false]);
  });

  it('draws random faults by the seed: of all kinds, spread over the run', () => {
    const planned = plan('200 random faults from step 20');
    expect(planned).toHaveLength(200);
    expect(plan('200 random faults from step 20')).toEqual(planned);
    expect(plan('200 random faults from step 20', 2)).not.toEqual(planned);
    expect(new Set(planned.map(({ fault }) => fault.kind))).toEqual(new Set(RANDOM_KINDS));
    const steps = planned.map(({ step }) => step);
    expect(Math.min(...steps)).toBeGreaterThanOrEqual(20);
    expect(Math.max(...steps)).toBeLessThan(1_000);
    expect(steps.filter((step) => step < 510).length).toBeCloseTo(100, -1);
    const victims = planned.flatMap(({ fault }) => ('victim' in fault ? [fault.victim] : []));
    expect(new Set(victims)).toEqual(new Set([0, 1, 2, 3]));
  });

  it('leaves the last random fault as many steps to recover as the others', () => {
    for (let seed = 1; seed <= 50; seed++) {
      expect(Math.max(...plan('9 random faults from step 500', seed).map(({ step }) => step))).toBeLessThan(950);
    }
  });

  it('draws no fault from the given last step on', () => {
    const steps = plan('60 random faults from step 20 to 80').map(({ step }) => step);
    expect(steps).toHaveLength(60);
    expect([Math.min(...steps), Math.max(...steps)]).toEqual([20, 79]);
  });

  it('draws only the requested kinds', () => {
    const kinds = plan('50 random faults: kill, drop').map(({ fault }) => fault.kind);
    expect(new Set(kinds)).toEqual(new Set(['kill', 'drop']));
  });

  it.each([
    ['', ['faults.txt']],
    ['# nothing', ['faults.txt']],
    ['at step 40 kill 2\nkill 2', ['faults.txt', 'line 2', 'kill 2', 'at step N FAULT']],
    ['at step 40 murder 2', ['line 1', 'murder 2', 'kill W']],
    ['at step 1000 kill 2', ['line 1', 999, 1000]],
    ['at step 0 kill 2', [0, 999]],
    ['every 0 steps kill 2', [0, 999]],
    ['at step 40 kill 4', [3, 4, 'any']],
    ['at step 40 kill all', ['all']],
    ['at step 40 stop 1 for 0 s', [0, 3600]],
    ['at step 40 slow 1 to 100 % for 3 s', [99, 100]],
    ['at step 40 fill the disk', ['fill the disk', 'kill W']],
    ['0 random faults', [0, 10000]],
    ['5 random faults from step 20 to 20', [/\b20\b.*\b20\b/]],
    ['5 random faults from step 20 to 1000', [999, 1000]],
    ['5 random faults: kill, nap', ['nap', 'kill']],
  ])('is refused with its line and what was expected: %j', (text, named) => {
    expect(() => parse(text)).toThrow(usageError(...named));
  });
});
