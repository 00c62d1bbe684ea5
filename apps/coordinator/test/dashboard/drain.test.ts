import type { PageAction } from '@circlet/security';
import { expect, it } from 'vitest';
import { actionRoutes } from '../../src/cluster/dashboard/actions.ts';
import { step } from '../../src/cluster/membership/step.ts';
import { ScenarioRun } from '../support/scenario.ts';

it.each([
  ['workers 2 sharded', 200, 'draining'],
  ['workers 2 sharded min=2', 409, 'running'],
  ['workers 2', 200, 'draining'],
])('answers a request to drain a worker of "%s" with %i, even after a failed checkpoint', (start, status, phase) => {
  const run = new ScenarioRun();
  for (const command of [start, 'started a b', 'missed a 3 failed the disk is full']) run.play(command);
  const routes = actionRoutes({
    token: '',
    state: () => run.state,
    dispatch: (event) => (run.state = step(run.state, event).state),
    send: () => undefined,
    log: () => undefined,
    nowMs: () => 0,
  });
  expect((routes['/actions/drain'] as PageAction).act({ id: 'b' })).toMatchObject({ status });
  expect(run.state.phase).toBe(phase);
});
