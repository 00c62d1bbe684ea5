import type { CollectivePlan } from './plan/plan.ts';
import type { Leaves } from './tree/subtree.ts';

/**
 * A process group, like `torch.distributed`'s. When a worker joins or leaves, a new group is formed with a higher
 * `generation`, like a rendezvous round of torchelastic.
 *
 * A lane is an ordered stream of collective ops. All ranks must call the same ops in the same order on each lane, and
 * ops on different lanes may overlap. Every rank ends with the same bits. When an op's promise resolves, the caller may
 * overwrite the buffer at once. After a rejection, a socket or the cipher may still read it, and holds a reference to it
 * for that long. So memory that the garbage collector does not manage must outlive all references to its array. In the
 * security mode `plain`, do not write to such a buffer either, because a rank that has not yet learned of the failure
 * would add the new values.
 */
export interface Group extends AsyncDisposable {
  readonly rank: number;
  readonly size: number;
  readonly generation: number;
  /** Whether this host's ranks exchange their buffers through shared memory. It is the same on all of them. */
  readonly sharesMemory: boolean;
  /** The algorithm and chunk size for all-reduces of each size. It is the same on all ranks. */
  readonly plan: CollectivePlan;
  /**
   * Sums or averages a buffer over all ranks, or takes its maximum, in place. The lengths, operation and wire type must be equal on all
   * ranks, and the buffer may be empty. A list of buffers is reduced as their concatenation.
   *
   * Start several without awaiting them, so that some can cross the network while others are summed within the hosts.
   */
  allReduce(buffer: Float32Array | readonly Float32Array[], options: AllReduceOptions): Promise<void>;
  /**
   * Sums a numbered list of terms, such as micro-batch gradients, which are the leaves of a fixed binary tree. Each
   * rank holds a range of consecutive leaves. The result's bits depend only on the leaves, and not on the number of
   * ranks or on which rank holds which. Values travel as float32.
   *
   * @param sums - This rank's partial sums, one for each complete subtree in its range (see `subtreesOf`). Each is a
   * list of buffers, all of the same total length. The last one receives the result, and the others are overwritten.
   */
  allReduceTree(sums: readonly (readonly Float32Array[])[], options: TreeOptions): Promise<void>;
  /** Returns the concatenation of all ranks' `local` in rank order. Rank r must pass `counts[r]` elements. */
  allGather<T extends Float32Array | Int32Array | Uint8Array>(
    local: T,
    counts: readonly number[],
    options: AllGatherOptions<T>,
  ): Promise<T>;
  /** Returns to rank r the sum of segment r over all ranks. The segments' lengths, `counts`, add up to the buffer's. */
  reduceScatter(buffer: Float32Array, counts: readonly number[], options: CollectiveOptions): Promise<Float32Array>;
  /** Overwrites the buffer on every rank with that of rank `root`. */
  broadcast(buffer: Uint8Array | Float32Array, root: number, options: CollectiveOptions): Promise<void>;
  /**
   * Overwrites the buffer of rank 0 with that of `source`, over few links. Every rank passes a buffer of the same length.
   * The op can end on the other ranks before rank 0 has the values, so let a barrier follow the last one.
   */
  sendToRoot(buffer: Uint8Array | Float32Array, source: number, options: CollectiveOptions): Promise<void>;
  /** Waits until all ranks have called it. Its default lane is `urgent`, so it does not wait for unfinished ops of `bulk`. */
  barrier(options: CollectiveOptions): Promise<void>;
  /** Rejects all pending and later ops on all ranks with a GroupAbortedError that carries the reason. */
  abort(reason: string): void;
}

export interface CollectiveOptions {
  /** The op's name in errors, metrics and logs, such as that of a gradient bucket. */
  readonly name: string;
  /** The ordered stream to run on. `urgent` never waits behind `bulk`. The default is `bulk`, and `urgent` for a barrier. */
  readonly lane?: 'bulk' | 'urgent';
  readonly signal?: AbortSignal;
}

export interface AllGatherOptions<T> extends CollectiveOptions {
  /** This array receives the result, as in `all_gather_into_tensor`. Reusing it saves an allocation in each step. */
  readonly out?: T;
}

export interface TreeOptions extends CollectiveOptions {
  /** The range of leaves that each rank holds, in rank order. Together they are all terms of the sum. */
  readonly leaves: readonly Leaves[];
}

export interface AllReduceOptions extends CollectiveOptions {
  /** `max` always travels in fp32. Default: `sum`. */
  readonly operation?: 'sum' | 'mean' | 'max';
  /** The type on the wire. bf16 halves the bytes, and fp32 is the default. */
  readonly wire?: 'fp32' | 'bf16';
  /**
   * Whether each 32-bit word of the buffers holds two bfloat16 values. They are added in float32, and a sum is rounded whenever it
   * leaves a rank. `wire` is then ignored, and the operation must be `sum`. Default: false.
   */
  readonly bf16Pairs?: boolean;
  /**
   * Reduces only among the ranks that have the same position in their lists of `plan.hosts`, for a caller that does the work
   * within each host itself. A rank at a position that some host lacks keeps its buffer. Default: false.
   */
  readonly acrossHosts?: boolean;
}
