// The ranks of one host all-reduce through shared memory. Each rank has one block (its region), which all can read.
//
// The data is divided into one segment for each rank, which is its owner. With 2 ranks and 1,000 values, rank 0 owns
// values 0 to 499. Both ranks copy those values into their own regions, rank 0 adds the two copies (reduce-scatter),
// and rank 1 copies the sums out of rank 0's region (all-gather). Rank 1 does the same for values 500 to 999.
//
// A segment may not fit into a region, so it is cut into pieces, which pass through reusable buffers (slots). Several
// threads (channels) take the pieces round-robin. A region has this layout:
//
//     random ID | the barrier state of each channel | slots, as an array of shape [channels, DEPTH, owners]
import { availableParallelism } from 'node:os';
import koffi from 'koffi';
import { wasm, WASM_PAGE_BYTES } from '@circlet/common/wasm';
import { scale } from '../reducer.ts';
import { type Segment, wrap } from '../segments.ts';
import { SUM_BLOCK_BYTES, type SumExports, sumModule } from '../wasm-module.ts';
import { type LibC, loadLibC } from './libc.ts';
import { MAX_THREADS, openRegion, REGION_BYTES } from './region.ts';

export interface ChannelOptions {
  /** The address of each local rank's region, and this rank's index among them. */
  readonly endpoints: readonly string[];
  readonly rank: number;
  /** The number of this channel (thread) among those that share an op. */
  readonly index: number;
  /** The index of its barrier state. Unlike `index`, it is unique among all channels of this rank. */
  readonly barrier: number;
  /** A flag in a SharedArrayBuffer, which the main thread sets to 1 when the group fails. */
  readonly cancelled: Int32Array;
}

/** One collective op, which threads (channels) share. An all-reduce is a reduce-scatter and an all-gather at once. */
export interface ChannelJob {
  readonly reduceScatter: boolean;
  readonly allGather: boolean;
  /** The caller's tensors: the address of each, and its range of elements in their concatenation. */
  readonly tensors: readonly (Segment & { readonly address: bigint })[];
  /** The ranges into which the concatenated tensors are divided. Rank r sums segment r. */
  readonly segments: readonly Segment[];
  /** Whether each 32-bit word of the tensors holds two bfloat16 values instead of one float32. */
  readonly bf16Pairs: boolean;
  /** The sums are multiplied by this, which is 1 / world size for a mean. */
  readonly factor: number;
  /** Segments are cut into pieces of this many elements. Channel c takes the pieces c, c + numChannels, and so on. */
  readonly pieceLength: number;
  readonly numChannels: number;
  /** Each piece passes through a slot of this many elements in a region. It is the same for all jobs of a group. */
  readonly slotLength: number;
  /** The slots of this many channels, which serve other ops, lie before those of this job. */
  readonly channelsBefore: number;
}

/** The size of a tensor's element, and of a barrier's counter or flag. */
const WORD_BYTES = 4;

/** A round handles one piece of each segment. This many rounds are in flight at once, and each has its own slots. */
const DEPTH = 3;

/** The barrier states begin at byte `from`, and take `bytes` each. Their three fields lie in separate cache lines. */
const BARRIER = { from: 128, bytes: 384, arrived: 0, isAsleep: 128, semaphore: 256 };
/** The queues `bulk` and `gather` have up to MAX_THREADS channels each, and `urgent` has one. */
const MAX_BARRIERS = 2 * MAX_THREADS + 1;
const BARRIERS_END = BARRIER.from + MAX_BARRIERS * BARRIER.bytes;
/** The slots begin mid-page, because copies from a multiple of 4 KiB can be slow (see wasm-module.ts). */
const SLOTS_FROM = 4096 * Math.ceil(BARRIERS_END / 4096) + 2048;

/** A barrier spins this long before it sleeps. Ranks that have a core each usually arrive within that time. */
const SPIN_MS = 0.05;
/** A sleeping thread wakes this often to check for cancellation. */
const SLEEP_MS = 20;

/** Returns the largest `slotLength` for which the slots of all channels fit into a region. */
export function maxSlotLength(numRanks: number, numChannels: number): number {
  const numBlocks = (REGION_BYTES - SLOTS_FROM) / (numChannels * DEPTH * numRanks * SUM_BLOCK_BYTES);
  return (Math.floor(numBlocks) * SUM_BLOCK_BYTES) / WORD_BYTES;
}

/**
 * One thread's share of the collective ops between the ranks of a host, like a channel in NCCL. Its methods block, so it runs on a
 * worker thread.
 *
 * WebAssembly can only address its own memory. The regions of all ranks are therefore mapped over that memory, end to end, and the
 * SIMD kernel adds the other ranks' values where they are. Each value is copied in once, read once and copied out once.
 */
export class Channel implements Disposable {
  readonly #options: ChannelOptions;
  readonly #libc = loadLibC() as LibC;
  readonly #kernels: SumExports;
  readonly #address: bigint;
  readonly #words: Int32Array;
  /** The other ranks, in the order in which the ring adds their values. */
  readonly #peers: readonly number[];
  readonly #spinMs: number;
  #numBarriers = 0;

  /** @throws if a region is out of reach, or if the runtime has no WebAssembly SIMD */
  constructor(options: ChannelOptions) {
    const { endpoints, rank } = options;
    const size = endpoints.length;
    if (wasm === undefined) throw new Error('this runtime has no WebAssembly');
    this.#options = options;
    // With more ranks than CPUs, spinning only delays the rank that is waited for.
    this.#spinMs = size <= availableParallelism() ? SPIN_MS : 0;
    this.#peers = Array.from({ length: size - 1 }, (_, index) => wrap(rank + 1 + index, size));
    const regionOffsets = [...this.#peers, rank].map((writer) => writer * REGION_BYTES);
    const module = new wasm.Module(sumModule(regionOffsets, (size * REGION_BYTES) / WASM_PAGE_BYTES));
    this.#kernels = new wasm.Instance(module).exports as SumExports;
    this.#words = new Int32Array(this.#kernels.mem.buffer);
    this.#address = koffi.address(this.#words);
    try {
      for (const [writer, endpoint] of endpoints.entries()) {
        using region = openRegion(endpoint);
        if (region === null) throw new Error(`the shared memory of local rank ${writer} is out of reach`);
        this.#libc.mapAt(this.#addressOf(writer * REGION_BYTES), REGION_BYTES, region.descriptor);
      }
    } catch (error) {
      this[Symbol.dispose]();
      throw error;
    }
    this.#libc.semInit(this.#addressOf(this.#offsetOf(rank, 'semaphore')));
  }

  /**
   * Runs this channel's share of a job, and returns the milliseconds that it waited for other ranks.
   *
   * The rounds form a pipeline, with a barrier between its stages. This channel's piece p is published in round p,
   * summed by its owner in round p + 1, and gathered in round p + 2. Piece p + DEPTH reuses its slots.
   *
   * @throws if the job is cancelled while it waits
   */
  run(job: ChannelJob): number {
    const { reduceScatter, allGather, segments, pieceLength, numChannels } = job;
    const { rank, index } = this.#options;
    const numPieces = Math.ceil(Math.max(...segments.map(({ begin, end }) => end - begin)) / pieceLength);
    const numOwnPieces = Math.ceil((numPieces - index) / numChannels);
    // The last piece, numOwnPieces − 1, is summed one round later, and gathered two rounds later.
    const lastRound = numOwnPieces + (allGather ? 1 : 0);
    // No slot may be overwritten until all ranks have finished the previous job.
    this.#arrive();
    let waitedMs = this.#waitForPeers();
    for (let round = 0; round <= lastRound; round++) {
      // 1. This rank publishes its values of the segments that its peers own.
      if (reduceScatter) for (const owner of this.#peers) this.#copyPiece(job, 'in', owner, round);
      // 2. It adds up the previous piece of its own segment. A plain all-gather only publishes that piece.
      if (round >= 1) {
        waitedMs += this.#waitForPeers();
        this.#copyPiece(job, 'in', rank, round - 1);
        if (reduceScatter) this.#sumPiece(job, round - 1);
      }
      // 3. It gathers the pieces that its peers finished in the previous round.
      if (round >= 2 && allGather) for (const owner of this.#peers) this.#copyPiece(job, 'out', owner, round - 2);
      if (round < lastRound) this.#arrive();
    }
    return waitedMs;
  }

  /** Copies a piece from the tensors into this rank's region (`in`), or from its owner's region to them (`out`). */
  #copyPiece(job: ChannelJob, direction: 'in' | 'out', owner: number, round: number): void {
    const piece = this.#pieceOf(job, owner, round);
    const region = direction === 'in' ? this.#options.rank : owner;
    const slot = region * REGION_BYTES + this.#slotOf(job, owner, round);
    for (const tensor of job.tensors) {
      const [begin, end] = [Math.max(piece.begin, tensor.begin), Math.min(piece.end, tensor.end)];
      if (begin >= end) continue;
      const shared = this.#addressOf(slot + WORD_BYTES * (begin - piece.begin));
      const local = tensor.address + BigInt(WORD_BYTES * (begin - tensor.begin));
      if (direction === 'in') this.#libc.memcpy(shared, local, WORD_BYTES * (end - begin));
      else this.#libc.memcpy(local, shared, WORD_BYTES * (end - begin));
    }
  }

  /** Sums a piece of this rank's segment over all regions, and leaves the result in its slot and in its tensors. */
  #sumPiece(job: ChannelJob, round: number): void {
    const { bf16Pairs, factor } = job;
    const { rank } = this.#options;
    const { begin, end } = this.#pieceOf(job, rank, round);
    if (begin === end) return;
    const slot = this.#slotOf(job, rank, round);
    const slotEnd = slot + WORD_BYTES * (end - begin);
    this.#kernels[bf16Pairs ? 'sumPairs' : 'sumFloats'](slotEnd, slot);
    if (factor !== 1) scale(new Float32Array(this.#words.buffer, rank * REGION_BYTES + slot, end - begin), factor);
    this.#copyPiece(job, 'out', rank, round);
  }

  /** Returns the range of elements of a round's piece. It is empty past the end of the owner's segment. */
  #pieceOf({ segments, numChannels, pieceLength }: ChannelJob, owner: number, round: number): Segment {
    const segment = segments[owner] as Segment;
    const begin = Math.min(segment.end, segment.begin + (round * numChannels + this.#options.index) * pieceLength);
    return { begin, end: Math.min(segment.end, begin + pieceLength) };
  }

  /** Returns the byte offset of that piece's slot, which is the same in every region. */
  #slotOf({ segments, channelsBefore, slotLength }: ChannelJob, owner: number, round: number): number {
    const channel = channelsBefore + this.#options.index;
    const slotIndex = (channel * DEPTH + (round % DEPTH)) * segments.length + owner;
    return SLOTS_FROM + slotIndex * WORD_BYTES * slotLength;
  }

  /** Arrives at the next barrier. The last rank to arrive wakes those that sleep. */
  #arrive(): void {
    Atomics.store(this.#words, this.#offsetOf(this.#options.rank, 'arrived') / WORD_BYTES, ++this.#numBarriers);
    if (!this.#haveAllArrived()) return;
    for (const peer of this.#peers) {
      const wasAsleep = Atomics.exchange(this.#words, this.#offsetOf(peer, 'isAsleep') / WORD_BYTES, 0) === 1;
      if (wasAsleep) this.#libc.semPost(this.#addressOf(this.#offsetOf(peer, 'semaphore')));
    }
  }

  /** Blocks until all ranks have arrived at this rank's latest barrier, and returns how many milliseconds that took. */
  #waitForPeers(): number {
    const { rank, cancelled } = this.#options;
    const asleepFlagIndex = this.#offsetOf(rank, 'isAsleep') / WORD_BYTES;
    const beginMs = performance.now();
    while (!this.#haveAllArrived()) {
      if (performance.now() < beginMs + this.#spinMs) continue;
      // A peer that has finished may leave, which cancels the group. Reading the flag first lets this rank finish too.
      const isCancelled = Atomics.load(cancelled, 0) === 1;
      // From here on, the last rank to arrive posts the semaphore.
      Atomics.store(this.#words, asleepFlagIndex, 1);
      if (this.#haveAllArrived()) break;
      if (isCancelled) throw new Error('the collective op was cancelled');
      this.#libc.semWait(this.#addressOf(this.#offsetOf(rank, 'semaphore')), SLEEP_MS);
    }
    Atomics.store(this.#words, asleepFlagIndex, 0);
    return performance.now() - beginMs;
  }

  #haveAllArrived(): boolean {
    // The counters wrap around, so their differences are compared.
    return this.#peers.every(
      (peer) =>
        ((Atomics.load(this.#words, this.#offsetOf(peer, 'arrived') / WORD_BYTES) - this.#numBarriers) | 0) >= 0,
    );
  }

  /** Returns the byte offset of a field of a rank's barrier state. */
  #offsetOf(rank: number, field: 'arrived' | 'isAsleep' | 'semaphore'): number {
    return rank * REGION_BYTES + BARRIER.from + this.#options.barrier * BARRIER.bytes + BARRIER[field];
  }

  #addressOf(offset: number): bigint {
    return this.#address + BigInt(offset);
  }

  /** Releases the regions. They are replaced and not unmapped, because the address range belongs to V8 until it is collected. */
  [Symbol.dispose](): void {
    this.#libc.mapAt(this.#address, this.#words.byteLength, null);
  }
}
