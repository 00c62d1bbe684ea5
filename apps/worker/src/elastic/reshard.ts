// With a sharded head, a change of workers moves each class's rows from the rank that has them to the rank that needs them.
import { createHash } from 'node:crypto';
import type { Group } from '@circlet/collective';
import { windowsOf } from '@circlet/collective/internal';
import { unlessAborted } from '@circlet/common/internal/waiting';
import type { ControlBodies } from '@circlet/protocol';
import { broadcastJson, type Trainer } from '@circlet/training';
import { continueGathering, moveRows } from '@circlet/training/internal';
import type { BuiltWorker } from '../build-worker.ts';
import type { BackgroundSaves } from '../checkpoint/background-saves.ts';
import { dropShard, type RankState } from './rank-state.ts';

type Prepare = ControlBodies['prepare'];

/** The parts of a worker that a change of its shard concerns. */
export interface ShardHolder {
  readonly worker: Pick<BuiltWorker, 'trainerAt'>;
  trainer: Trainer;
  readonly rankState: RankState;
  readonly saves: Pick<BackgroundSaves, 'drop' | 'settled' | 'backlog'>;
}

/** Tells all ranks whether all have the same classes. The coordinator refuses a worker that does not, so it must get no rows. */
export async function hasSameData(group: Group, fingerprint: string): Promise<boolean> {
  const own = new Int32Array(new Uint8Array(createHash('sha256').update(fingerprint).digest()).buffer, 0, 1);
  const all = await group.allGather(own, new Array<number>(group.size).fill(1), { name: 'data fingerprints' });
  return all.every((hash) => hash === own[0]);
}

/** The ranks' shards may be a step apart after a broken connection, and their copies still complete the checkpoint to restore. */
export async function finishInterruptedCheckpoint(
  { trainer: { head } }: ShardHolder,
  group: Group,
  signal: AbortSignal,
): Promise<void> {
  if (head === undefined) return;
  const { ended } = await continueGathering(head, group, /* writer */ 0);
  // The gathering outlives this group too, so its end does not tell of a second break.
  await unlessAborted(ended, AbortSignal.any([signal, windowsOf(group).signal]));
}

/**
 * Gives each member the trainer and the rows of its rank, and leaves each donor without a state. Every rank must call it,
 * once it has the replicated state. If it fails, all holders keep their shards.
 */
export async function reshard(
  self: ShardHolder,
  group: Group,
  { rank, members, holders = [] }: Prepare,
  { signal, onProgress }: { readonly signal: AbortSignal; readonly onProgress: (fraction: number) => void },
): Promise<void> {
  const { worker, rankState, saves, trainer: before } = self;
  const [head, place] = [headOf(before), { rank, size: members.length }];
  // The holder of the first shard has been rank 0, which writes the checkpoints.
  const [writer = 0] = holders;
  if (writer !== 0) {
    if (rank === writer) await saves.drop('worker');
    const backlog = await broadcastJson(group, writer, saves.backlog, 'backlog');
    if (rank === 0) saves.backlog = backlog;
  }
  const makeWay = (): Promise<void> => saves.drop('group');
  using shard = await moveRows(head, group, { holders, numShards: place.size, onProgress, makeWay });
  if (rank >= place.size) {
    dropShard(rankState);
    // The folder has one writer, so a checkpoint that must be kept is finished first. No step depends on this worker any more.
    await unlessAborted(saves.settled(), signal);
    return;
  }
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

function headOf({ head }: Trainer): NonNullable<Trainer['head']> {
  if (head === undefined) throw new Error('the coordinator names holders, but the head is not sharded');
  return head;
}
