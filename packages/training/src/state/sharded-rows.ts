// Rows of a sharded head travel straight between the rank that has them and the rank that needs them. A change of
// workers, a checkpoint and a restore all use these functions.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Group } from '@circlet/collective';
import { MAX_WINDOW_VALUES, type Piece, windowsOf } from '@circlet/collective/internal';
import type { HostBuffer } from '@circlet/tensorflow';
import { type Chunk, chunksOf, type HeadSize, type Range, type Shard } from './shard.ts';

/** This many chunks are requested ahead, which keeps a link busy and takes a few megabytes. */
const CHUNKS_IN_FLIGHT = 4;

/** Says where the head's shards are. */
export interface Holders {
  readonly size: HeadSize;
  /** Null means that this rank is alone. */
  readonly group: Group | null;
  /** The rank that holds each shard, in the order of the classes. */
  readonly ranks: readonly number[];
  /** This rank's shard, if it is among them. */
  readonly own: Shard | null;
  /** Names the transfer, of which two may overlap. */
  readonly label: string;
}

/** Returns the holders of a group in which each rank has the shard of its own number. */
export function ownShards(size: HeadSize, group: Group | null, own: Shard, label: string): Holders {
  return { size, group, ranks: Array.from({ length: group?.size ?? 1 }, (_, rank) => rank), own, label };
}

/** Lets the other ranks read or write this rank's shard, until the result is disposed of. A barrier must follow. */
export function exposeShard({ group, own, label }: Holders, access: 'read' | 'write'): Disposable {
  const exposed = [...(own?.buffers ?? [])].flatMap(([name, buffer]) =>
    group === null ? [] : windowsOf(group).expose(`${label} ${name}`, { [access]: buffer[access].bind(buffer) }),
  );
  return { [Symbol.dispose]: () => exposed.forEach((window) => window[Symbol.dispose]()) };
}

/** Yields a range of a tensor in order, from the ranks that hold it. A chunk's values are valid until the next one is taken. */
export async function* readRows(
  holders: Holders,
  name: string,
  range: Range,
): AsyncGenerator<Chunk & Pick<Piece, 'values'>> {
  const { size, group, ranks, own } = holders;
  const spare: Float32Array[] = [];
  const read = async (chunk: Chunk): Promise<Chunk & Piece> => {
    const { owner, inShard, length } = chunk;
    const rank = ranks[owner] as number;
    if (group !== null && rank !== group.rank)
      return { ...chunk, ...(await windowsOf(group).get(rank, `${holders.label} ${name}`, inShard, length)) };
    const room = (length === MAX_WINDOW_VALUES ? spare.pop() : undefined) ?? new Float32Array(length);
    (own?.buffers.get(name) as HostBuffer).read(inShard, room);
    // The other ranks' requests and the heartbeats get their turn.
    await nextTurn();
    return { ...chunk, values: room, free: () => void (length === MAX_WINDOW_VALUES && spare.push(room)) };
  };
  const inFlight: Promise<Chunk & Piece>[] = [];
  async function* takeOldest(): AsyncGenerator<Chunk & Piece> {
    const chunk = await (inFlight.shift() as Promise<Chunk & Piece>);
    yield chunk;
    chunk.free();
  }
  for (const chunk of chunksOf(size, ranks.length, range)) {
    const reading = read(chunk);
    // Only the first failure is thrown.
    reading.catch(() => undefined);
    if (inFlight.push(reading) === CHUNKS_IN_FLIGHT) yield* takeOldest();
  }
  while (inFlight.length > 0) yield* takeOldest();
}

/** Writes values of a tensor, from the position `begin` on, into the shards that they belong to. */
export async function writeRows(holders: Holders, name: string, begin: number, values: Float32Array): Promise<void> {
  const { size, group, ranks, own } = holders;
  const write = async ({ owner, inShard, inRange, length }: Chunk): Promise<void> => {
    const [rank, part] = [ranks[owner] as number, values.subarray(inRange, inRange + length)];
    if (group !== null && rank !== group.rank)
      await windowsOf(group).put(rank, `${holders.label} ${name}`, inShard, part);
    else (own?.buffers.get(name) as HostBuffer).write(inShard, part);
  };
  await Promise.all([...chunksOf(size, ranks.length, { begin, end: begin + values.length })].map(write));
}
