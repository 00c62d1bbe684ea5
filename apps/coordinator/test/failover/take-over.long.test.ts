import { auditLedger } from '@circlet/ledger';
import { stored } from '@circlet/testing/ledger';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Incident, KillableRun, recipe, STEPS } from '../support/killable-run.ts';

const drained: Incident = (run) => {
  const id = 'newcomer';
  const join = { circletVersion: '1.0.0', host: 'there', pid: 7, slot: -1, instance: 'newcomer' };
  const waitingReport = { generation: 0, hasState: false, step: 0, batches: 0, refused: [] };
  run.nowMs += 20_000;
  run.dispatch({ kind: 'message', id, nowMs: run.nowMs, message: { kind: 'join', body: join } });
  const available = { ...waitingReport, endpoints: ['at-newcomer'], arithmetic: [], metricsAddress: '' };
  run.dispatch({ kind: 'message', id, nowMs: run.nowMs, message: { kind: 'available', body: available } });
  run.dispatch({ kind: 'disconnected', id, nowMs: run.nowMs });
};

/** The events of each run, and the number of generations that they cause. */
const COURSES: Readonly<Record<string, readonly [readonly (readonly [number, Incident])[], number]>> = {
  'a run of one generation': [[], 1],
  'a run that loses a worker': [[[5, (run) => run.lose(1)]], 2],
  'a run that is drained for a newcomer, which leaves': [[[5, drained]], 2],
};

function proven(run: KillableRun): void {
  const audit = auditLedger(recipe, stored(run.ledger));
  expect(audit.findings.map(({ kind, text }) => `${kind}: ${text}`)).toEqual(audit.isProven ? [] : ['not proven']);
  expect(audit).toMatchObject({ isProven: true, steps: STEPS, abandonedPositions: 0 });
  expect(stored(run.ledger).records.filter(({ kind }) => kind === 'replaced')).toHaveLength(1);
}

describe.each(Object.keys(COURSES))('the coordinator of %s', (course) => {
  const [incidents, numGenerations] = COURSES[course] as (typeof COURSES)[string];

  it('can be killed before any effect, and its successor continues without replaying a step', () => {
    const { numDeeds } = new KillableRun(3, [], incidents).play();
    expect(numDeeds).toBeGreaterThan(50);
    for (let deed = 1; deed <= numDeeds; deed++) {
      const run = new KillableRun(3, [deed], incidents).play();
      const when = `killed before deed ${deed} of ${numDeeds}`;
      expect(run.outcome, when).toMatchObject({ kind: 'complete' });
      expect(run.numCoordinators, when).toBe(2);
      // A new worker that only the killed coordinator has seen causes no generation.
      expect(run.membership.generation, when).toBeLessThanOrEqual(numGenerations);
      proven(run);
    }
  });

  it('can be killed again and again', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 120 }), { maxLength: 8 }), (kills) => {
        const run = new KillableRun(3, kills, incidents).play();
        expect(run.outcome).toMatchObject({ kind: 'complete' });
        proven(run);
      }),
      // These include the cases that have exposed bugs.
      { numRuns: 60, examples: [[[63, 101, 25]], [[37, 79]]] },
    );
  });
});
