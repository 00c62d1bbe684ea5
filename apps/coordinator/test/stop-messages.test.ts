import { naming } from '@circlet/testing/matchers';
import { expect, it, vi } from 'vitest';
import { conclude } from '../src/cluster/job/conclude.ts';
import { describeStop } from '../src/cluster/membership/ending.ts';
import { ScenarioRun } from './support/scenario.ts';

const TRAINING = ['workers 2 min=2 sharded', 'started a b', 'saved a 5'];
const SHARD_LOST = [...TRAINING, 'gone b', 'available a at=7'];
const CHECKPOINT_INTERRUPTED = [
  ...TRAINING,
  'suspect a 1 reset',
  'available a at=7 {"unsavedShard":{"rank":0,"size":2}}',
  'available b at=6 {"unsavedShard":{"rank":1,"size":2}}',
];

function stateAfter(commands: readonly string[]) {
  const run = new ScenarioRun();
  for (const command of commands) run.play(command);
  return run.state;
}

it.each([
  ['before the first step', 'Nothing is trained', ['workers 2']],
  ['in training', 'finishes this step', TRAINING],
  ['after the loss of a shard', 'nothing to save', SHARD_LOST],
  ['while the shards are a step apart', 'interrupted checkpoint', CHECKPOINT_INTERRUPTED],
])('announces a stop %s with "%s"', (_when, words, commands) => {
  expect(describeStop(stateAfter(commands))).toContain(words);
});

it('warns that a stop after the loss of a shard has not saved its step, and says how to resume', async () => {
  const state = stateAfter([...SHARD_LOST, 'stop SIGTERM']);
  const [part, warn] = [new Proxy({}, { get: () => () => undefined }), vi.fn()];
  const job = { membership: { state }, reporter: { warn }, directory: part, ledger: part, history: part, plots: part };
  expect(await conclude({ ...job, live: part } as never, state.ended?.outcome as never, {} as never)).toBe(0);
  expect(warn.mock.calls).toEqual([[naming('step 7', 'could not save', 'checkpoints/5', '--resume=runs/1')]]);
});
