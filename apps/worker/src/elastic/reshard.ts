// With a sharded head, a change of workers moves each class's rows from the rank that has them to the rank that needs them.
import { createHash } from 'node:crypto';
import type { Group } from '@circlet/collective';
import type { ControlBodies } from '@circlet/protocol';
import { Gathering, type Move, moveRows } from '@circlet/training/internal';
import type { Participant } from './participant.ts';
import { dropShard } from './rank-state.ts';

/** Tells all ranks whether all have the same classes. The coordinator refuses a worker that does not, so it must get no rows. */
export async function hasSameData(group: Group, fingerprint: string): Promise<boolean> {
  const own = new Int32Array(new Uint8Array(createHash('sha256').update(fingerprint).digest()).buffer, 0, 1);
  const all = await group.allGather(own, new Array<number>(group.size).fill(1), { name: 'data fingerprints' });
  return all.every((hash) => hash === own[0]);
}

/**
 * Gives each member the trainer and the rows of its rank, and leaves each donor without a state. Every rank must call it,
 * once it has the replicated state. If it fails, all holders keep their shards.
 */
export async function reshard(
  self: Participant,
  group: Group,
  { rank, members, holders = [] }: ControlBodies['prepare'],
  options: Pick<Move, 'onProgress' | 'commit'>,
): Promise<void> {
  const { worker, rankState, saves, trainer: before } = self;
  const { head } = before;
  if (head === undefined) throw new Error('the coordinator names holders, but the head is not sharded');
  const place = { rank, size: members.length };
  if (holders.length === place.size && holders.every((holder, shard) => holder === shard))
    return await Gathering.continueIn(group, saves.gathering);
  // A worker holds at most two shards, so a checkpoint's copy makes room for the new one.
  saves.drop();
  using shard = await moveRows(head, group, { ...options, holders, numShards: place.size });
  if (rank >= place.size) return dropShard(rankState);
  if (shard === null) return;
  if (head.place.rank === rank && head.place.size === place.size) {
    // A newcomer has built its trainer, and compiled its graphs, for the rank that it expected.
    head.load(shard);
  } else {
    const replicated = await before.snapshot('replicated');
    self.trainer = await worker.trainerAt(place, /* skipInit */ true, shard.buffers);
    await self.trainer.restore(replicated);
  }
  rankState.shard = place;
}
