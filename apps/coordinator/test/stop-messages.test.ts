import { naming } from '@circlet/testing/matchers';
import { expect, it, vi } from 'vitest';
import { conclude } from '../src/cluster/job/conclude.ts';
import { describeStop } from '../src/cluster/membership/ending.ts';
import { ScenarioRun } from './support/scenario.ts';

const TRAINING = ['workers 2 min=2 sharded', 'started a b', 'saved a 5'];
const SHARD_LOST = [...TRAINING, 'gone b', 'available a at=7'];
const STILL_WRITING = [...TRAINING, 'gone b', 'available a at=7 {"writingStep":7}'];

function stateAfter(commands: readonly string[]) {
  const run = new ScenarioRun();
  for (const command of commands) run.play(command);
  return run.state;
}

it.each([
  ['before the first step', 'Nothing is trained', ['workers 2']],
  ['in training', 'finishes this step', TRAINING],
  ['after the loss of a shard', 'nothing to save', SHARD_LOST],
  ['while a checkpoint needs only its writer', 'finishes its last checkpoint', STILL_WRITING],
])('announces a stop %s with "%s"', (_when, words, commands) => {
  expect(describeStop(stateAfter(commands))).toContain(words);
});

it.each([
  ['has not saved its step', [...SHARD_LOST, 'stop SIGTERM'], ['could not save', 'checkpoints/5']],
  ['has saved no model', [...STILL_WRITING, 'stop SIGTERM', 'saved a 7', 'tick'], ['model file', 'checkpoints/7']],
])('warns that a stop after the loss of a shard %s, and says how to resume', async (_what, commands, words) => {
  const state = stateAfter(commands);
  const [part, warn] = [new Proxy({}, { get: () => () => undefined }), vi.fn()];
  const job = { membership: { state }, reporter: { warn }, directory: part, ledger: part, history: part, plots: part };
  expect(await conclude({ ...job, live: part } as never, state.ended?.outcome as never, {} as never)).toBe(0);
  expect(warn.mock.calls).toEqual([[naming('step 7', ...words, '--resume=runs/1')]]);
});
