import { expect, it } from 'vitest';
import { initialState, type MembershipState, type WorkerMessage } from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { settingsOf } from './support/membership-events.ts';

/** Three workers join a run of two that has room for four. */
function formed(shardedHead: boolean): MembershipState {
  const hear = (state: MembershipState, id: string, message: WorkerMessage) =>
    step(state, { kind: 'message', id, nowMs: 0, message }).state;
  const ids = ['a', 'b', 'c'];
  const start = initialState({ ...settingsOf(2), minWorkers: 1, maxWorkers: 4, restartsWorkers: false });
  const joined = ids.reduce((state, id) => {
    const body = { circletVersion: '1.0.0', host: id, pid: 1, slot: -1, instance: id };
    return hear(state, id, { kind: 'join', body });
  }, start);
  const waitingReport = {
    generation: 0,
    hasState: false,
    step: 0,
    batches: 0,
    refused: [],
    endpoints: [],
    arithmetic: [],
  };
  const body = { ...waitingReport, metricsAddress: '', shardedHead };
  return ids.reduce((state, id) => hear(state, id, { kind: 'available', body }), joined);
}

it.each([true, false])("keeps the user's limits when the workers report head.sharded: %s", (hasShardedHead) => {
  expect(formed(hasShardedHead).settings).toMatchObject({ hasShardedHead, minWorkers: 1, maxWorkers: 4 });
});
