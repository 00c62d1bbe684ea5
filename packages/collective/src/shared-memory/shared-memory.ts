import { Worker } from 'node:worker_threads';
import koffi from 'koffi';
import type { RingContext } from '../frames.ts';
import type { TensorList } from '../tensor-list.ts';
import { ringBarrier } from '../ring.ts';
import type { Segment } from '../segments.ts';
import type { ChannelReply, ChannelRequest } from './channel-thread.ts';
import { type ChannelJob, maxSlotLength } from './channel.ts';
import { cpuShare } from './cpu-share.ts';
import { MAX_THREADS, ownerOf } from './region.ts';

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

/** Threads of closed groups wait here for the next group, because starting one takes tens of milliseconds. */
const idleThreads: ChannelThread[] = [];

/**
 * Owns one rank's threads. They use the caller's tensors by address, so even a failed op waits until all have stopped.
 * Each thread has its own mappings and releases them itself, so no other thread can unmap what it is reading.
 */
export class SharedMemory implements AsyncDisposable {
  /** How many threads share an op. It must be the same on all ranks of the host, so they lower it to their minimum. */
  numThreads: number;
  readonly #threads: Map<Queue, ChannelThread[]>;
  readonly #cancelled = new Int32Array(new SharedArrayBuffer(4));
  readonly #cancel = (): void => void Atomics.store(this.#cancelled, 0, 1);

  private constructor(numThreads: number, queues: readonly Queue[]) {
    this.numThreads = numThreads;
    const threadsFor = (queue: Queue): ChannelThread[] =>
      Array.from({ length: this.#numThreadsOf(queue) }, () => idleThreads.pop() ?? new ChannelThread());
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
    return queue === 'urgent' ? 1 : this.numThreads;
  }

  /**
   * Runs one op in place on the concatenation of `parts`. `context` describes the ring of this host's ranks. The
   * `kernel` combines their values, and its results are multiplied by `factor`, as for a mean.
   */
  async run(
    context: RingContext,
    parts: TensorList,
    segments: readonly Segment[],
    { queue, ...op }: Pick<ChannelJob, 'reduceScatter' | 'allGather' | 'kernel' | 'factor'> & { readonly queue: Queue },
  ): Promise<void> {
    const { signal } = context;
    // Each rank checks that its predecessor is in the same op. On a mismatch it throws before it adds anything.
    // An op that reaches `gather` has passed that check in its first stage.
    if (queue !== 'gather') await ringBarrier(context, /* numSteps */ 1);
    const tensors = parts.tensors
      .filter(({ begin, end }) => begin < end)
      .map(({ begin, end, values }) => ({ begin, end, address: addressOf(values) }));
    const job: ChannelJob = { ...op, tensors, segments, ...this.#divideWork(context, segments, queue) };
    signal.throwIfAborted();
    const threads = this.#threads.get(queue)?.slice(0, job.numChannels) ?? [];
    // A signal registers the same function only once, so each of several overlapping ops needs its own wrapper.
    const cancel = (): void => this.#cancel();
    signal.addEventListener('abort', cancel);
    // The threads hold only addresses, so this module-level set keeps the tensors from being garbage-collected.
    tensorsInUse.add(parts);
    try {
      // The longest wait of any thread goes into the metrics.
      await context.trackLocalWait(async () => {
        const waitedMs = await this.#awaitThreads(threads.map((thread) => thread.request({ run: job })));
        return Math.max(0, ...waitedMs);
      });
    } finally {
      tensorsInUse.delete(parts);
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
    const numChannels = Math.max(1, Math.min(this.#numThreadsOf(queue), numPieces));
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
    const closing = threads.map(async (thread) => {
      await thread.request({ close: true });
      idleThreads.push(thread);
    });
    await Promise.allSettled(closing);
  }
}

const tensorsInUse = new Set<TensorList>();

/** V8 keeps small typed arrays on its heap, where they move. Reading `buffer` gives them a fixed address. */
function addressOf({ buffer, byteOffset }: Float32Array): bigint {
  return koffi.address(new Uint8Array(buffer)) + BigInt(byteOffset);
}

/** A worker thread that runs channel-thread.ts. It keeps the process alive only while a request is unanswered. */
class ChannelThread {
  readonly #worker: Worker;
  readonly #pending: ((reply: ChannelReply) => void)[] = [];
  #exitError: Error | undefined;

  constructor() {
    // Node 20 cannot run TypeScript, so the sources use the build too.
    const folder = import.meta.url.endsWith('.ts') ? '../../dist/shared-memory' : '.';
    this.#worker = new Worker(new URL(`${folder}/channel-thread.js`, import.meta.url), { execArgv: [] });
    let cause: unknown;
    this.#worker.on('message', (reply: ChannelReply) => this.#pending.shift()?.(reply));
    this.#worker.on('error', (error) => (cause = error));
    this.#worker.on('exit', () => {
      const error = new Error('a thread of the shared-memory all-reduce has exited', { cause });
      this.#exitError = error;
      for (const settle of this.#pending.splice(0)) settle(error);
    });
  }

  async request(request: ChannelRequest): Promise<number> {
    if (this.#exitError !== undefined) throw this.#exitError;
    this.#worker.ref();
    this.#worker.postMessage(request);
    const reply = await new Promise<ChannelReply>((resolve) => this.#pending.push(resolve));
    if (this.#pending.length === 0) this.#worker.unref();
    if (typeof reply !== 'number') throw reply;
    return reply;
  }
}
