// The ranks of one host all-reduce through shared memory. Each rank has one block (its region), which all can read.
//
// The data is divided into one segment for each rank, which is its owner. With 2 ranks and 1,000 values, rank 0 owns
// values 0 to 499. Both ranks copy those values into their own regions, rank 0 adds the two copies (reduce-scatter),
// and rank 1 copies the sums out of rank 0's region (all-gather). Rank 1 does the same for values 500 to 999.
//
// A segment may not fit into a region, so it is cut into pieces, which pass through reusable buffers (slots). Several
// threads (channels) take the pieces round-robin. Ops of different queues run concurrently, so each queue has channels
// of its own. A region has this layout:
//
//     random ID | the barrier state of each channel | slots, as an array of shape [channels, DEPTH, owners]
import koffi from 'koffi';
import { wasm, WASM_PAGE_BYTES } from '@circlet/common/wasm';
import { scale } from '../reducer.ts';
import { type Segment, wrap } from '../segments.ts';
import { SUM_BLOCK_BYTES, type SumExports, type SumKernel, sumModule } from '../wasm-module.ts';
import { type LibC, loadLibC } from './libc.ts';
import { MAX_THREADS, openRegion, REGION_BYTES } from './region.ts';

export interface ChannelOptions {
  /** The address of each local rank's region, and this rank's index among them. */
  readonly endpoints: readonly string[];
  readonly rank: number;
  /** The index of this channel among those of its queue. */
  readonly index: number;
  /** The index of its barrier state. It is unique across all queues. */
  readonly barrier: number;
  /** A flag in a SharedArrayBuffer, which the main thread sets to 1 when the group fails. */
  readonly cancelled: Int32Array;
  /** Whether a barrier spins before it sleeps. With more ranks than CPUs, that only delays the rank that is waited for. */
  readonly spins: boolean;
}

/** One collective op, which threads (channels) share. An all-reduce is a reduce-scatter and an all-gather at once. */
export interface ChannelJob {
  readonly reduceScatter: boolean;
  readonly allGather: boolean;
  /** The caller's tensors: the address of each, and its range of elements in their concatenation. */
  readonly tensors: readonly (Segment & { readonly address: bigint })[];
  /** The ranges into which the concatenated tensors are divided. Rank r sums segment r. */
  readonly segments: readonly Segment[];
  /** How a reduce-scatter combines the ranks' values. */
  readonly kernel: SumKernel;
  /** The sums are multiplied by this, which is 1 / world size for a mean. */
  readonly factor: number;
  /** Segments are cut into pieces of this many elements. Channel c takes the pieces c, c + numChannels, and so on. */
  readonly pieceLength: number;
  readonly numChannels: number;
  /** Each piece passes through a slot of this many elements in a region. It is the same for all jobs of a group. */
  readonly slotLength: number;
  /** The number of channels of other queues whose slots precede this job's in a region. */
  readonly channelsBefore: number;
}

/** The size of a tensor's element, and of a barrier's counter or flag. */
const WORD_BYTES = 4;

/** A channel works on this many pieces of each segment at once, and each needs a slot. */
const DEPTH = 3;

/** The barrier states begin at byte `from`, and take `bytes` each. Their three fields lie in separate cache lines. */
const BARRIER = { from: 128, bytes: 384, arrived: 0, isAsleep: 128, semaphore: 256 };
/** Each of the three queues has up to MAX_THREADS channels. */
const MAX_BARRIERS = 3 * MAX_THREADS;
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
 * One thread's share of the collective ops, like a channel in NCCL. Its methods block, so it runs on a worker thread.
 *
 * A WebAssembly SIMD kernel adds the values. It can only address its own memory, so the regions of all ranks are mapped
 * over that memory, end to end.
 */
export class Channel implements Disposable {
  readonly #options: ChannelOptions;
  readonly #libc = loadLibC() as LibC;
  readonly #kernels: SumExports;
  readonly #address: bigint;
  readonly #words: Int32Array;
  /** The other ranks, in the order in which a ring all-reduce would add their values. */
  readonly #peers: readonly number[];
  /** Each rank counts its arrivals at barriers in its region, and waits for the other counters to catch up. */
  #numArrivals = 0;
  /** A job takes the slots that follow the last one of the job before, which a slower peer may still be reading. */
  #firstSlot = 0;

  /** @throws if a region is out of reach, or if the runtime has no WebAssembly SIMD */
  constructor(options: ChannelOptions) {
    const { endpoints, rank } = options;
    const size = endpoints.length;
    if (wasm === undefined) throw new Error('this runtime has no WebAssembly');
    this.#options = options;
    this.#peers = Array.from({ length: size - 1 }, (_, index) => wrap(rank + 1 + index, size));
    // The kernel writes the sums to the last of these regions, which is this rank's.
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
   * The channel numbers its pieces of each segment from 0. They pass through a pipeline, with barriers between rounds:
   *
   *     round            0  1  2  3  4
   *     piece published  0  1  2
   *     piece summed        0  1  2
   *     piece gathered         0  1  2
   *
   * A reduce-scatter ends with the sums, and an all-gather has none, so each takes one round less.
   *
   * @throws if the job is cancelled while it waits
   */
  run(job: ChannelJob): number {
    const { reduceScatter, allGather, segments, pieceLength, numChannels } = job;
    const { rank, index } = this.#options;
    const longestSegment = Math.max(1, ...segments.map(({ begin, end }) => end - begin));
    const numPieces = Math.ceil((Math.ceil(longestSegment / pieceLength) - index) / numChannels);
    const gatherDelay = reduceScatter && allGather ? 2 : 1;
    const lastRound = numPieces - 1 + gatherDelay;
    let waitedMs = 0;
    for (let round = 0; round <= lastRound; round++) {
      // 1. This rank publishes what its peers need: its values of their segments, or for an all-gather its own segment.
      for (const owner of reduceScatter ? this.#peers : [rank]) this.#copyPiece(job, 'in', owner, round);
      if (round >= 1) waitedMs += this.#waitForPeers();
      // 2. It adds up the previous piece of its own segment.
      if (round >= 1 && reduceScatter) this.#sumPiece(job, round - 1);
      // 3. It gathers the pieces that its peers finished in the previous round.
      if (round >= gatherDelay && allGather) {
        for (const owner of this.#peers) this.#copyPiece(job, 'out', owner, round - gatherDelay);
      }
      if (round < lastRound) this.#arrive();
    }
    this.#firstSlot = (this.#firstSlot + numPieces) % DEPTH;
    return waitedMs;
  }

  /** Copies a piece from the tensors into this rank's region (`in`), or from its owner's region to them (`out`). */
  #copyPiece(job: ChannelJob, direction: 'in' | 'out', owner: number, piece: number): void {
    const range = this.#rangeOf(job, owner, piece);
    const region = direction === 'in' ? this.#options.rank : owner;
    const slot = region * REGION_BYTES + this.#slotOf(job, owner, piece);
    for (const tensor of job.tensors) {
      const [begin, end] = [Math.max(range.begin, tensor.begin), Math.min(range.end, tensor.end)];
      if (begin >= end) continue;
      const shared = this.#addressOf(slot + WORD_BYTES * (begin - range.begin));
      const local = tensor.address + BigInt(WORD_BYTES * (begin - tensor.begin));
      if (direction === 'in') this.#libc.memcpy(shared, local, WORD_BYTES * (end - begin));
      else this.#libc.memcpy(local, shared, WORD_BYTES * (end - begin));
    }
  }

  /** Sums a piece of this rank's segment over all regions, and leaves the result in its slot and in its tensors. */
  #sumPiece(job: ChannelJob, piece: number): void {
    const { kernel, factor } = job;
    const { rank } = this.#options;
    const { begin, end } = this.#rangeOf(job, rank, piece);
    if (begin === end) return;
    this.#copyPiece(job, 'in', rank, piece);
    const slot = this.#slotOf(job, rank, piece);
    const slotEnd = slot + WORD_BYTES * (end - begin);
    this.#kernels[kernel](/* end */ slotEnd, /* begin */ slot);
    if (factor !== 1) scale(new Float32Array(this.#words.buffer, rank * REGION_BYTES + slot, end - begin), factor);
    this.#copyPiece(job, 'out', rank, piece);
  }

  /** Returns the range of elements of a piece. It is empty past the end of the owner's segment. */
  #rangeOf({ segments, numChannels, pieceLength }: ChannelJob, owner: number, piece: number): Segment {
    const segment = segments[owner] as Segment;
    const begin = Math.min(segment.end, segment.begin + (piece * numChannels + this.#options.index) * pieceLength);
    return { begin, end: Math.min(segment.end, begin + pieceLength) };
  }

  /** Returns the byte offset of that piece's slot, which is the same in every region. */
  #slotOf({ segments, channelsBefore, slotLength }: ChannelJob, owner: number, piece: number): number {
    const channel = channelsBefore + this.#options.index;
    const slotIndex = (channel * DEPTH + ((this.#firstSlot + piece) % DEPTH)) * segments.length + owner;
    return SLOTS_FROM + slotIndex * WORD_BYTES * slotLength;
  }

  /** Arrives at the next barrier. The last rank to arrive wakes those that sleep. */
  #arrive(): void {
    Atomics.store(this.#words, this.#offsetOf(this.#options.rank, 'arrived') / WORD_BYTES, ++this.#numArrivals);
    if (!this.#haveAllArrived()) return;
    for (const peer of this.#peers) {
      const wasAsleep = Atomics.exchange(this.#words, this.#offsetOf(peer, 'isAsleep') / WORD_BYTES, 0) === 1;
      if (wasAsleep) this.#libc.semPost(this.#addressOf(this.#offsetOf(peer, 'semaphore')));
    }
  }

  /** Blocks until all ranks have arrived at this rank's latest barrier, and returns how many milliseconds that took. */
  #waitForPeers(): number {
    const { rank, cancelled, spins } = this.#options;
    const asleepFlagIndex = this.#offsetOf(rank, 'isAsleep') / WORD_BYTES;
    const beginMs = performance.now();
    while (!this.#haveAllArrived()) {
      if (spins && performance.now() < beginMs + SPIN_MS) continue;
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
        ((Atomics.load(this.#words, this.#offsetOf(peer, 'arrived') / WORD_BYTES) - this.#numArrivals) | 0) >= 0,
    );
  }

  /** Returns the byte offset of a field of a rank's barrier state. */
  #offsetOf(rank: number, field: 'arrived' | 'isAsleep' | 'semaphore'): number {
    return rank * REGION_BYTES + BARRIER.from + this.#options.barrier * BARRIER.bytes + BARRIER[field];
  }

  #addressOf(offset: number): bigint {
    return this.#address + BigInt(offset);
  }

  /** Releases the regions. They are replaced and not unmapped, because V8 still owns the address range. */
  [Symbol.dispose](): void {
    this.#libc.mapAt(this.#address, this.#words.byteLength, null);
  }
}
