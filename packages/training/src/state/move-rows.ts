import type { Group } from '@circlet/collective';
import type { Place } from '../plan/training-plan.ts';
import { rangeOf, type Shard, type ShardedHead } from './shard.ts';
import { exposeShard, readRows } from './sharded-rows.ts';

export interface Move {
  /** The rank that holds each of the present shards, in the order of the classes. */
  readonly holders: readonly number[];
  /** The head is divided among this many ranks. Any higher ranks of the group only give their rows. */
  readonly numShards: number;
  /** Receives the fraction of this rank's new rows that has arrived. */
  readonly onProgress?: (fraction: number) => void;
  /**
   * Runs the barriers at which all ranks take their new rows. If a rank aborted the group between them, only some ranks
   * would. So a caller that wants to give the move up either throws here, or aborts the group only afterwards.
   */
  readonly commit: (barriers: () => Promise<void>) => Promise<void>;
}

/**
 * Divides a sharded head anew. Every rank must call it, and gets the rows that it lacks from those who hold them. No
 * trainer changes, so a move that fails leaves the head as it was. A rank holds its old shard and its new one meanwhile.
 *
 * @returns This rank's new shard, once all ranks have theirs. It is null if the rank keeps its shard, or gets none.
 * @throws CollectiveError
 */
export async function moveRows(head: ShardedHead, group: Group, move: Move): Promise<Shard | null> {
  const { holders: ranks, numShards, onProgress, commit } = move;
  const { rank } = group;
  const place: Place = { rank, size: numShards };
  const keepsShard = ranks.length === numShards && ranks[rank] === rank;
  // A leaver's reserved memory may be needed by the workers on its host.
  head.freeReserve();
  const own = ranks.includes(rank) ? await head.hold() : null;
  const holders = { size: head, group, ranks, own, label: 'move' };
  using _exposed = exposeShard(holders, 'read');
  const next = rank < numShards && !keepsShard ? head.allocate(place) : null;
  try {
    await group.barrier({ name: 'rows offered' });
    for (const [index, [name, buffer]] of [...(next?.buffers ?? [])].entries()) {
      const range = rangeOf(head, place);
      for await (const { values, inRange, length } of readRows(holders, name, range)) {
        buffer.write(inRange, values);
        onProgress?.((index + (inRange + length) / (range.end - range.begin)) / (next as Shard).buffers.size);
      }
    }
    await group.barrier({ name: 'rows received' });
    await commit(async () => {
      await group.barrier({ name: 'rows taken' });
      // All ranks have left that barrier once they are in this one, whose failure changes nothing.
      await group.barrier({ name: 'rows moved' }).catch(() => undefined);
    });
  } catch (error) {
    for (const shard of [next, own]) shard?.[Symbol.dispose]();
    throw error;
  }
  if (next === null) {
    own?.[Symbol.dispose]();
    return null;
  }
  // The old rows go back to the system only if they are disposed of after the trainer's variables.
  return { buffers: next.buffers, [Symbol.dispose]: () => [next, own].forEach((shard) => shard?.[Symbol.dispose]()) };
}
