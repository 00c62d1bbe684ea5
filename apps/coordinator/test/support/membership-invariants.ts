import { deepStrictEqual, ok } from 'node:assert';
import { type Decision, isInGeneration, isTraining, type MembershipState } from '../../src/cluster/membership/state.ts';

/** Asserts what holds for every decision of the membership. */
export function checkInvariants(before: MembershipState, { state, effects }: Decision): void {
  const sent = effects.filter((effect) => effect.kind === 'send');
  const numEnds = effects.filter(({ kind }) => kind === 'end').length;
  ok(numEnds === Number(state.phase === 'ended' && before.phase !== 'ended'), 'A run ends once.');
  ok(before.phase !== 'ended' || (state === before && sent.length === effects.length), 'An ended run only answers.');
  ok(state.generation >= before.generation, 'The generation only grows.');
  const group = state.members.filter(isInGeneration);
  ok(new Set(group.map(({ rank }) => rank)).size === group.length, 'Each rank has one worker.');
  ok(group.length <= state.settings.maxWorkers || !isTraining(state), 'No more than --max-workers train.');
  ok(state.prepared?.donors === undefined || !isTraining(state), 'A hand-over does not train.');
  ok(!before.stopping || effects.every(({ kind }) => kind !== 'restart'), 'A stop restarts no worker.');
  if (sent.some(({ message }) => message === 'commit') && state.phase !== 'ended')
    ok(
      group.every(({ ready }) => ready?.generation === state.generation),
      'Training starts when all are ready.',
    );
  if (state.generation === before.generation || state.phase !== 'preparing') return;

  const peers = group.toSorted((a, b) => a.rank - b.rank).map(({ rank, join }) => [rank, join.host, join.pid]);
  deepStrictEqual(
    [...(state.prepared?.members ?? []), ...(state.prepared?.donors ?? [])].map(({ rank, host, pid }) => [
      rank,
      host,
      pid,
    ]),
    peers,
    'Ranks know their peers.',
  );
  ok(
    state.stopping ||
      state.prepared?.purpose === 'handOver' ||
      (state.prepared?.members.length ?? 0) >= state.settings.minWorkers,
    'No fewer than --min-workers train.',
  );
  if (state.settings.hasShardedHead && state.prepared?.source !== -1) {
    const { holders = [], receivers = [] } = state.prepared ?? {};
    ok(holders.length > 0 && new Set(holders).size === holders.length, 'Each shard has its own holder.');
    for (const { id, rank } of group) {
      // The report that completes the group is not in the state before.
      const shard = before.members.find((one) => one.id === id)?.waitingReport?.shard;
      const held = { rank: holders.indexOf(rank), size: holders.length };
      if (held.rank >= 0 && shard !== undefined) deepStrictEqual(shard, held, 'A holder has its shard.');
      ok(receivers.includes(rank) === held.rank < 0, 'All other ranks receive the state.');
    }
  }
  const holder = state.members.find(({ waitingReport }) => waitingReport?.hasState === true);
  ok(
    state.prepared?.source !== -1 || state.settings.hasShardedHead || holder === undefined,
    'No checkpoint is restored while a worker has the weights.',
  );
}
