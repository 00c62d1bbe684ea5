import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { injectFaults } from '../../src/chaos/inject-faults.ts';
import type { LaunchedRun } from '../../src/chaos/launched-run.ts';
import { initialView } from '../../src/chaos/run-view.ts';

/** A run that ends with this code while a fault is in force. */
function ending(code: number): LaunchedRun {
  return {
    pid: 0,
    view: { ...initialView(), steps: 98, workers: 2 },
    onEvent: () => () => undefined,
    until: () => Promise.resolve(true),
    replaceCoordinator: () => ({ killed: 7, replaced: Promise.resolve() }),
    ended: Promise.resolve({ code, signal: null, errors: '' }),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

it.each([
  [0, { kind: 'not reached' }],
  [1, { kind: 'stuck', what: naming('SIGKILL', 7) }],
])('classifies a fault that is still open when the run exits with code %i', async (code, result) => {
  const run = ending(code);
  const outcomes = await injectFaults({
    run,
    target: { inside: '', ownDisk: null, processOf: () => null, replaceCoordinator: () => run.replaceCoordinator() },
    plan: [{ step: 97, fault: { kind: 'coordinator' }, waitsForAll: false, draw: 0 }],
    workers: 2,
    patienceMs: 60_000,
    report: () => Promise.resolve(),
  });
  expect(outcomes.map((outcome) => outcome.result)).toMatchObject([result]);
});
