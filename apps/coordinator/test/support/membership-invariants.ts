import { deepStrictEqual, ok } from 'node:assert';
import {
  type Decision,
  isInGeneration,
  isTraining,
  type MembershipState,
  type MemberState,
} from '../../src/cluster/membership/state.ts';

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
  ok(!before.stopping || effects.every(({ kind }) => kind !== 'restart'), 'A stop restarts no worker.');
  if (sent.some(({ message }) => message === 'commit') && state.phase !== 'ended')
    ok(
      group.every(({ ready }) => ready?.generation === state.generation),
      'Training starts when all are ready.',
    );
  if (state.generation === before.generation || state.phase !== 'preparing') return;

  const peers = group.toSorted((a, b) => a.rank - b.rank).map(({ rank, join }) => [rank, join.host, join.pid]);
  deepStrictEqual(
    state.prepared?.members.map(({ rank, host, pid }) => [rank, host, pid]),
    peers,
    'Ranks know their peers.',
  );
  ok(state.stopping || group.length >= state.settings.minWorkers, 'No fewer than --min-workers train.');
  if (state.settings.hasShardedHead && state.prepared?.source !== -1) {
    const hadRank = ({ id, rank }: MemberState) => before.members.some((one) => one.id === id && one.rank === rank);
    ok(
      group.length === before.prepared?.members.length && group.every(hadRank),
      'Shards move only through a checkpoint.',
    );
  }
  const holder = state.members.find(({ waitingReport }) => waitingReport?.hasState === true);
  ok(
    state.prepared?.source !== -1 || state.settings.hasShardedHead || holder === undefined,
    'No checkpoint is restored while a worker has the weights.',
  );
}
