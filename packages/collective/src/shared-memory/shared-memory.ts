import type { RingContext } from '../frames.ts';
import type { TensorList } from '../tensor-list.ts';
import { ringBarrier } from '../ring.ts';
import type { Segment } from '../segments.ts';
import { type ChannelJob, maxSlotLength } from './channel.ts';
import { cpuShare } from './cpu-share.ts';
import { MAX_THREADS, ownerOf } from './region.ts';
import { addressOf, arraysInUse, type ChannelThread, returnThread, takeThread } from './threads.ts';

// The ranks of one host run collective ops through shared memory. The tensors are cut into one segment for each rank,
// and the segments into pieces. Every rank copies a piece into a fixed-size buffer in shared memory (a slot). After a
// barrier, the segment's rank sums the slots, and the others copy the sum out. Worker threads, called channels as in
// NCCL, take the pieces round-robin and do all of this (channel.ts). This file starts them and gives them their jobs.

/** Ops move pieces of 512 KiB, which take longer to copy than a barrier, and stay cached until another rank reads. */
const PIECE_LENGTH = 131_072;

/**
 * A queue has its own threads, barriers and buffers, so ops on different queues may overlap. `bulk` sums gradient
 * buckets, and `urgent` runs small ops that must not wait for them. `gather` runs the final all-gather of a
 * hierarchical all-reduce, while `bulk` already runs the reduce-scatter of the next one.
 */
export type Queue = 'bulk' | 'gather' | 'urgent';

/** Thread i of a queue synchronizes with the same thread of the other ranks at barrier `FIRST_BARRIER[queue] + i`. */
const FIRST_BARRIER: Readonly<Record<Queue, number>> = { bulk: 0, gather: MAX_THREADS, urgent: 2 * MAX_THREADS };

interface MemoryOp extends Pick<ChannelJob, 'reduceScatter' | 'allGather' | 'kernel' | 'factor'> {
  readonly queue: Queue;
  /** Whether an earlier stage has checked that the host's ranks are in the same op. */
  readonly isChecked?: boolean;
}

/**
 * Owns one rank's threads. They use the caller's tensors by address, so even a failed op waits until all have stopped.
 * Each thread has its own mappings and releases them itself, so no other thread can unmap what it is reading.
 */
export class SharedMemory implements AsyncDisposable {
  /** How many threads share an op. It must be the same on all ranks of the host, so they lower it to their minimum. */
  numThreads: number;
  readonly #threads: Map<Queue, ChannelThread[]>;
  readonly #hasOtherHosts: boolean;
  readonly #cancelled = new Int32Array(new SharedArrayBuffer(4));
  readonly #cancel = (): void => void Atomics.store(this.#cancelled, 0, 1);

  private constructor(numThreads: number, queues: readonly Queue[]) {
    this.numThreads = numThreads;
    this.#hasOtherHosts = queues.includes('gather');
    const threadsFor = (queue: Queue): ChannelThread[] => Array.from({ length: this.#numThreadsOf(queue) }, takeThread);
    this.#threads = new Map(queues.map((queue) => [queue, threadsFor(queue)]));
  }

  /**
   * Maps the shared memory at `endpoints`, one for each local rank. Returns null if one is missing or out of reach.
   *
   * @param queues - They must be the same on all ranks of the host.
   * @param numThreads - The default is half of this rank's share of the CPUs.
   */
  static async open(
    rank: number,
    endpoints: readonly string[],
    queues: readonly Queue[],
    numThreads?: number,
  ): Promise<SharedMemory | null> {
    if (endpoints.length < 2 || endpoints.includes('')) return null;
    const numCpus = cpuShare(endpoints.map(ownerOf));
    numThreads ??= Math.min(MAX_THREADS, Math.max(1, Math.floor(numCpus / 2)));
    const memory = new SharedMemory(numThreads, queues);
    const common = { endpoints, rank, cancelled: memory.#cancelled, spins: numCpus >= 1 };
    try {
      const opening = [...memory.#threads].flatMap(([queue, threads]) =>
        threads.map((thread, index) =>
          thread.request({ open: { ...common, index, barrier: FIRST_BARRIER[queue] + index } }),
        ),
      );
      await memory.#awaitThreads(opening);
      return memory;
    } catch {
      await memory[Symbol.asyncDispose]();
      return null;
    }
  }

  has(queue: Queue): boolean {
    return this.#threads.has(queue);
  }

  #numThreadsOf(queue: Queue): number {
    // Gathering takes half as long as summing.
    if (queue === 'gather') return Math.ceil(this.numThreads / 2);
    // The embeddings of the global batch are large only if several hosts contribute to them.
    return queue === 'urgent' && !this.#hasOtherHosts ? 1 : this.numThreads;
  }

  /**
   * Runs one op in place on the concatenation of `parts`. `context` describes the ring of this host's ranks. The
   * `kernel` combines their values, and its results are multiplied by `factor`, as for a mean.
   */
  async run(
    context: RingContext,
    parts: TensorList,
    segments: readonly Segment[],
    { queue, isChecked = false, ...op }: MemoryOp,
  ): Promise<void> {
    const { signal } = context;
    // Each rank checks that its predecessor is in the same op. On a mismatch it throws before it adds anything.
    if (!isChecked) await ringBarrier(context, /* numSteps */ 1);
    const tensors = parts.tensors
      .filter(({ begin, end }) => begin < end)
      .map(({ begin, end, values }) => ({ begin, end, address: addressOf(values) }));
    const job: ChannelJob = { ...op, tensors, segments, ...this.#divideWork(context, segments, queue) };
    signal.throwIfAborted();
    const threads = this.#threads.get(queue)?.slice(0, job.numChannels) ?? [];
    // A signal registers the same function only once, so each of several overlapping ops needs its own wrapper.
    const cancel = (): void => this.#cancel();
    signal.addEventListener('abort', cancel);
    arraysInUse.add(parts);
    try {
      // The longest wait of any thread goes into the metrics.
      await context.trackLocalWait(async () => {
        const waitedMs = await this.#awaitThreads(threads.map((thread) => thread.request({ run: job })));
        return Math.max(0, ...waitedMs);
      });
    } finally {
      arraysInUse.delete(parts);
      signal.removeEventListener('abort', cancel);
    }
  }

  /** Chooses the size of an op's pieces, and how many of the queue's threads share them. */
  #divideWork(
    { size, chunkLength }: RingContext,
    segments: readonly Segment[],
    queue: Queue,
  ): Pick<ChannelJob, 'slotLength' | 'pieceLength' | 'numChannels' | 'channelsBefore'> {
    // The channels of all queues get equal slots, queue after queue. This queue's follow those of `channelsBefore`.
    const queues = [...this.#threads.keys()];
    const countChannels = (some: readonly Queue[]): number =>
      some.reduce((sum, each) => sum + this.#numThreadsOf(each), 0);
    const channelsBefore = countChannels(queues.slice(0, queues.indexOf(queue)));
    const slotLength = Math.min(PIECE_LENGTH, maxSlotLength(size, countChannels(queues)));

    // A piece must fit its slot, and also respects the op's chunk size. All three lengths count 32-bit words.
    const pieceLength = Math.min(chunkLength, slotLength);
    const longestSegment = Math.max(...segments.map(({ begin, end }) => end - begin));
    const numPieces = Math.ceil(longestSegment / pieceLength);
    // A further thread is worth waking only for about a chunk's worth of the buffer.
    const numChunks = Math.ceil((size * longestSegment) / chunkLength);
    const numChannels = Math.max(1, Math.min(this.#numThreadsOf(queue), numPieces, numChunks));
    return { slotLength, pieceLength, numChannels, channelsBefore };
  }

  /** Returns the ms that each thread waited for peers. If one fails, it stops the others, then rejects. */
  async #awaitThreads(replies: readonly Promise<number>[]): Promise<number[]> {
    try {
      return await Promise.all(replies);
    } catch (error) {
      this.#cancel();
      await Promise.allSettled(replies);
      throw error;
    }
  }

  /** Cancels a running op, and resolves when all threads have stopped and released their mappings. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancel();
    const threads = [...this.#threads.values()].flatMap((ofQueue) => ofQueue.splice(0));
    await Promise.allSettled(threads.map(returnThread));
  }
}
