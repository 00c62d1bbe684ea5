// A sharded head is several tensors of the same shape: the class weights, their optimizer state and their EMA. Each rank
// has the same range of rows of them all, its shard. Positions here count values, in row-major order.
import { MAX_WINDOW_VALUES } from '@circlet/collective/internal';
import { classRange } from '@circlet/loss';
import type { Engine, HostBuffer, Variable } from '@circlet/tensorflow';
import type { HeadPlan } from '../plan/head-plan.ts';
import type { Place } from '../plan/training-plan.ts';
import { CopyMemory, type Shard } from './copy-memory.ts';

/** The size of each of the head's tensors, over all ranks. */
export interface HeadSize {
  readonly numClasses: number;
  readonly rowsPerClass: number;
  readonly dimension: number;
}

export type { Shard };

/** A trainer's access to its shard. */
export interface ShardedHead extends HeadSize {
  /** The rank and world size whose rows the trainer has. */
  readonly place: Place;
  readonly names: readonly string[];
  /** Returns the present rows of these tensors, by default all. Later steps do not change them, which takes at most one copy. */
  hold(names?: readonly string[]): Promise<Shard>;
  /** Works like `hold` of all tensors, for a caller that goes on training. It uses the reserved memory, if there is any. */
  copy(): Promise<Shard>;
  /** Reserves the memory for `copy`, until `allocate` or `freeReserve` frees it. That helps only on a CPU. */
  reserveCopy(): void;
  freeReserve(): void;
  /** Returns a shard for any rank and world size, with undefined values. */
  allocate(place: Place): Shard;
  /** Replaces the trainer's rows, and disposes of the shard. */
  load(shard: Shard): void;
}

export function shardedHead(engine: Engine, variables: readonly Variable[], plan: HeadPlan, place: Place): ShardedHead {
  const size = {
    numClasses: plan.numClasses,
    rowsPerClass: plan.weightsPerClass,
    dimension: variables[0]?.spec.shape[1] as number,
  };
  const shardOf = (buffers: Shard['buffers']): Shard => ({
    buffers,
    [Symbol.dispose]: () => buffers.forEach((buffer) => buffer[Symbol.dispose]()),
  });
  let reserved: CopyMemory | null = null;
  const head: ShardedHead = {
    ...size,
    place,
    names: variables.map(({ name }) => name),
    async hold(names) {
      const buffers = new Map<string, HostBuffer>();
      try {
        for (const variable of variables)
          if (names?.includes(variable.name) ?? true) buffers.set(variable.name, await engine.hold(variable));
      } catch (error) {
        shardOf(buffers)[Symbol.dispose]();
        throw error;
      }
      return shardOf(buffers);
    },
    async copy() {
      const held = await head.hold();
      return reserved?.copyOf(held) ?? held;
    },
    reserveCopy() {
      reserved ??= new CopyMemory(head.allocate(place));
    },
    freeReserve() {
      reserved?.[Symbol.dispose]();
      reserved = null;
    },
    allocate(other) {
      // A worker holds at most two shards.
      head.freeReserve();
      const { begin, end } = rangeOf(size, other);
      const spec = { shape: [(end - begin) / size.dimension, size.dimension], dtype: 'float32' } as const;
      return shardOf(new Map(variables.map(({ name }) => [name, engine.allocate(spec)])));
    },
    load({ buffers }) {
      for (const variable of variables) {
        using buffer = buffers.get(variable.name) as HostBuffer;
        variable.write(buffer);
      }
    },
  };
  return head;
}

export interface Range {
  readonly begin: number;
  readonly end: number;
}

export function fullShape({ numClasses, rowsPerClass, dimension }: HeadSize): readonly number[] {
  return [numClasses * rowsPerClass, dimension];
}

/** Returns the part of each tensor that a rank holds. */
export function rangeOf({ numClasses, rowsPerClass, dimension }: HeadSize, { rank, size }: Place): Range {
  const { firstClass, numRows: numOwnClasses } = classRange(numClasses, rank, size);
  const valuesPerClass = rowsPerClass * dimension;
  return { begin: firstClass * valuesPerClass, end: (firstClass + numOwnClasses) * valuesPerClass };
}

/** Consecutive values of one shard, which fit into one message. */
export interface Chunk {
  /** The rank that the shard belongs to. */
  readonly owner: number;
  /** The position of the first value in that shard, and in the range that was asked for. */
  readonly inShard: number;
  readonly inRange: number;
  readonly length: number;
}

/** Cuts a range of a tensor into chunks, in order, and says where each lies if the head has `numShards` shards. */
export function* chunksOf(size: HeadSize, numShards: number, range: Range): Generator<Chunk> {
  for (let owner = 0; owner < numShards; owner++) {
    const shard = rangeOf(size, { rank: owner, size: numShards });
    const end = Math.min(shard.end, range.end);
    for (let begin = Math.max(shard.begin, range.begin); begin < end; begin += MAX_WINDOW_VALUES) {
      const length = Math.min(MAX_WINDOW_VALUES, end - begin);
      yield { owner, inShard: begin - shard.begin, inRange: begin - range.begin, length };
    }
  }
}
