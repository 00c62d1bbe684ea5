import type { CollectiveActivity, Wait } from './activity.ts';
import { allReduceBy } from './all-reduce/dispatch.ts';
import { localPhasesInFrames, localPhasesInMemory } from './all-reduce/two-level.ts';
import {
  ALL_GATHER_OPTIONS,
  ALL_REDUCE_OPTIONS,
  assertCounts,
  assertCountsSumTo,
  assertFloats,
  assertLeaves,
  assertOut,
  assertRank,
  assertTypedArray,
  floatBuffers,
  type Known,
  OP_OPTIONS,
  optionChecker,
  TREE_OPTIONS,
} from './arguments.ts';
import { BufferPool } from './buffer-pool.ts';
import { bytesCodec, codecsOf, type GatherCodec } from './codec.ts';
import type { Transport } from './edge.ts';
import { CollectiveArgumentError, GroupAbortedError } from './errors.ts';
import type { RingContext } from './frames.ts';
import type { AllReduceOptions, CollectiveOptions, Group, TreeOptions } from './group.ts';
import type { MergeThread } from './merge-thread.ts';
import { type CollectiveReport, Scheduler } from './scheduler.ts';
import { TensorList } from './tensor-list.ts';
import { choiceFor, type CollectivePlan, fixedPlan, type PlanOverrides } from './plan/plan.ts';
import type { Reducer } from './reducer.ts';
import { OPERATION, ringAllGather, ringBarrier, ringBroadcast, ringReduceScatter } from './ring.ts';
import { segmentsOf } from './segments.ts';
import { sendToRoot } from './send-to-root.ts';
import type { SharedMemory } from './shared-memory/shared-memory.ts';
import { gathersInTwoLevels, hasTwoLevels, type Hosts, oneHost, ringsOf } from './topology.ts';
import { treeAllReduce } from './tree/all-reduce.ts';
import { twoLevelAllGather, twoLevelReduceScatter, type TwoLevelSetting } from './two-level-gather.ts';
import type { SumKernel } from './wasm-module.ts';
import { defaultReducer } from './wasm-reducer.ts';
import { createWindows, WINDOWS } from './windows.ts';

export interface RingGroupOptions extends PlanOverrides {
  /** The number of the process group, which increases whenever workers join or leave. */
  readonly generation: number;
  /** The ranks of each host. By default all ranks are on one. */
  readonly hosts?: Hosts;
  /**
   * Returns the plan that picks an algorithm and a chunk size by buffer size, alike on all ranks. Default: the ring.
   */
  readonly plan?: () => CollectivePlan;
  /** Adds the values that arrive over sockets. Shared memory has its own kernels, which give the same bits. */
  readonly reducer?: Reducer;
  /**
   * A neighbor may send nothing for this long during a collective op. By default there is no limit, because a peer may
   * still be compiling. The transport detects dead peers, and the coordinator detects those that make no progress.
   */
  readonly silenceMs?: number;
  /**
   * When ranks have waited in different collective ops for one to two times this long, a warning says where each rank is.
   * A rank that is only slow draws none. Null turns the warning off. Default: 5 s.
   */
  readonly deadlockWarningMs?: number | null;
  readonly onCollective?: (report: CollectiveReport) => void;
  /** Called after every wait for a peer inside a collective op, for timelines. */
  readonly onWait?: (wait: Wait) => void;
  /** Called when a collective op starts, with an object that tracks its progress from then on. */
  readonly onBegin?: (activity: Readonly<CollectiveActivity>) => void;
  /** Returns this host's shared memory for each op, or null (the default). All its ranks must agree. */
  readonly sharedMemory?: () => SharedMemory | null;
  /** Smaller ops use sockets even if there is shared memory. The default is 0, or 64 KiB on a host of two ranks. */
  readonly sharedMemoryFromBytes?: number;
}

/** These are the options that the ranks of every transport take. */
export const GROUP_OPTIONS: Known<Omit<RingGroupOptions, 'hosts' | 'plan' | 'sharedMemory'>> = {
  generation: true,
  algorithm: true,
  chunkBytes: true,
  streams: true,
  reducer: true,
  silenceMs: true,
  deadlockWarningMs: true,
  sharedMemoryFromBytes: true,
  onCollective: true,
  onWait: true,
  onBegin: true,
};

const FLOAT_BYTES = 4;
/** An op in shared memory takes one hop and a thread. Two ranks need no more hops over sockets, so only large ops gain. */
const TWO_RANKS_SHARE_FROM_BYTES = 65_536;

const ALL_REDUCE = { sum: OPERATION.ALL_REDUCE_SUM, mean: OPERATION.ALL_REDUCE_MEAN, max: OPERATION.ALL_REDUCE_MAX };

/**
 * Implements the collective ops over a transport, which carries frames between ranks. Each op is queued on a lane, an
 * ordered stream like CUDA's. A group of one rank only checks its arguments.
 */
export function ringGroup(
  transport: Transport,
  groupOptions: RingGroupOptions,
  mergeThread: MergeThread | null = null,
): Group {
  const { rank, size } = transport;
  const { generation, reducer = defaultReducer(), silenceMs, onCollective, onWait, onBegin } = groupOptions;
  const { hosts = oneHost(size), sharedMemory = () => null } = groupOptions;
  const { sharedMemoryFromBytes = ringsOf(hosts, rank).local.length > 2 ? 0 : TWO_RANKS_SHARE_FROM_BYTES } =
    groupOptions;
  const defaultPlan = fixedPlan(hosts, groupOptions);
  const { plan = () => defaultPlan } = groupOptions;
  const codecs = codecsOf(reducer);
  // An op's `busFraction` is the multiple of its buffer that each rank sends, as in NCCL's bus bandwidth.
  const peerFraction = (size - 1) / size;
  const { deadlockWarningMs = 5_000 } = groupOptions;
  const listeners = { onCollective, onWait, onBegin };
  const scheduler = new Scheduler(transport, { generation, silenceMs, deadlockWarningMs, ...listeners });
  const pool = new BufferPool();
  const checkOptions = optionChecker();

  const memoryFor = (bytes: number, lane: 'bulk' | 'urgent'): SharedMemory | null => {
    const memory = bytes >= sharedMemoryFromBytes ? sharedMemory() : null;
    return memory?.has(lane) === true ? memory : null;
  };
  /**
   * Returns the setting of an all-gather or a reduce-scatter in two levels: within each host, and between the hosts.
   * Returns null for one ring over all ranks. A single host needs the setting only to use its shared memory.
   */
  const twoLevelSetting = <C extends GatherCodec>(
    bytes: number,
    codec: C,
    { lane = 'bulk' }: CollectiveOptions,
  ): TwoLevelSetting<C> | null => {
    // Shared memory moves 32-bit words.
    const memory = codec.bytesPerElement === 4 ? memoryFor(bytes, lane) : null;
    const isRingOnly = plan().rules.every(({ algorithm }) => algorithm === 'ring');
    // Several hosts use one flat ring if the plan allows only rings, or if two levels would save no hops between them.
    const usesFlatRing = hosts.length === 1 ? memory === null : isRingOnly || !gathersInTwoLevels(hosts);
    if (usesFlatRing) return null;
    const phases =
      memory === null ? localPhasesInFrames(codecs.sumFloats, codec) : localPhasesInMemory(memory, 'sumFloats', lane);
    return { hosts, phases, codec, pool };
  };

  const internals = { [WINDOWS]: createWindows(transport, generation) };
  return {
    ...internals,
    rank,
    size,
    generation,
    get plan() {
      return plan();
    },
    get sharesMemory() {
      return sharedMemory() !== null;
    },

    async allReduce(buffer: Float32Array | readonly Float32Array[], options: AllReduceOptions) {
      const parts = new TensorList(floatBuffers('allReduce', buffer));
      checkOptions('allReduce', options, ALL_REDUCE_OPTIONS);
      // `wire` is the type in which values are sent. With `bf16Pairs`, each float32 word already holds two bfloat16s.
      const { operation = 'sum', wire = 'fp32', bf16Pairs = false, lane = 'bulk', acrossHosts = false } = options;
      if (bf16Pairs && operation !== 'sum') {
        throw new CollectiveArgumentError(`allReduce: expected sum with bf16Pairs, got ${operation}`);
      }
      if (acrossHosts && (operation === 'mean' || !hasTwoLevels(hosts))) {
        throw new CollectiveArgumentError(
          'allReduce: acrossHosts needs several hosts, one with several ranks, and no mean',
        );
      }
      let kernel: SumKernel = bf16Pairs ? 'sumPairs' : 'sumFloats';
      if (operation === 'max') kernel = 'maxFloats';
      // Only a float32 sum or mean may be rounded. Pairs and maxima travel unchanged.
      const codecName = kernel === 'sumFloats' && wire === 'bf16' ? 'bf16' : kernel;
      // An urgent op must not wait for the thread to finish the frames of a bucket.
      const codec = (lane === 'bulk' ? mergeThread?.attach(codecName, codecs[codecName]) : null) ?? codecs[codecName];
      const bytes = FLOAT_BYTES * parts.length;
      const { algorithm: chosen, chunkBytes } = choiceFor(plan(), parts.length * codec.bytesPerElement);
      const memory = memoryFor(bytes, lane);
      const setting = { hosts, lane, kernel, localCodec: codecs[kernel], memory, acrossHosts };
      const { algorithm, stages } = allReduceBy(chosen, setting);
      const stageOptions = { codec, factor: operation === 'mean' ? 1 / size : 1 };
      await scheduler.run({
        method: 'allReduce',
        options,
        operation: ALL_REDUCE[operation],
        total: parts.length,
        bytesPerElement: codec.bytesPerElement,
        bytes,
        algorithm,
        busFraction: 2 * (acrossHosts ? 1 - 1 / hosts.length : peerFraction),
        chunkBytes,
        stages: stages.map((stage) => (context) => stage(context, parts, stageOptions)),
      });
    },

    // This adds along one fixed binary tree, whose `leaves` are the micro-batches, so any world size gives equal bits.
    async allReduceTree(sums: readonly (readonly Float32Array[])[], options: TreeOptions) {
      checkOptions('allReduceTree', options, TREE_OPTIONS);
      const { leaves } = options;
      assertLeaves('allReduceTree', leaves, size, { rank, numSums: sums.length });
      const localSums = sums.map((buffers) => new TensorList(floatBuffers('allReduceTree', buffers)));
      const total = localSums.at(-1)?.length ?? 0;
      await scheduler.run({
        method: 'allReduceTree',
        options,
        operation: OPERATION.ALL_REDUCE_TREE,
        total,
        bytesPerElement: codecs.sumFloats.bytesPerElement,
        bytes: FLOAT_BYTES * total,
        algorithm: 'tree',
        busFraction: 2 * peerFraction,
        chunkBytes: choiceFor(plan(), FLOAT_BYTES * total).chunkBytes,
        stages: [(context) => treeAllReduce(context, { leaves, localSums }, codecs.sumFloats)],
      });
    },

    async allGather(local, counts, options) {
      assertTypedArray('allGather', local);
      checkOptions('allGather', options, ALL_GATHER_OPTIONS);
      assertCounts('allGather', counts, size, { rank, length: local.length });
      const segments = segmentsOf(counts);
      const total = segments.at(-1)?.end ?? 0;
      if (options.out !== undefined) assertOut(options.out, local, total);
      const gathered = options.out ?? new (local.constructor as new (length: number) => typeof local)(total);
      gathered.set(local, segments[rank]?.begin ?? 0);
      const codec = bytesCodec(local.BYTES_PER_ELEMENT);
      const setting = twoLevelSetting(gathered.byteLength, codec, options);
      // An all-gather only copies bytes, so the element type does not matter.
      const buffer = gathered as unknown as Float32Array;
      await scheduler.run({
        method: 'allGather',
        options,
        operation: OPERATION.ALL_GATHER,
        total,
        bytesPerElement: codec.bytesPerElement,
        bytes: gathered.byteLength,
        algorithm: 'all-gather',
        busFraction: peerFraction,
        chunkBytes: choiceFor(plan(), gathered.byteLength).chunkBytes,
        stages: [
          (context) =>
            setting === null
              ? ringAllGather(context, new TensorList([buffer]), segments, codec, /* firstStep */ 0)
              : twoLevelAllGather(context, buffer, segments, setting),
        ],
      });
      return gathered;
    },

    async reduceScatter(buffer: Float32Array, counts: readonly number[], options: CollectiveOptions) {
      assertFloats('reduceScatter', buffer);
      checkOptions('reduceScatter', options, OP_OPTIONS);
      assertCounts('reduceScatter', counts, size);
      assertCountsSumTo('reduceScatter', counts, buffer.length);
      const segments = segmentsOf(counts);
      const setting = twoLevelSetting(buffer.byteLength, codecs.sumFloats, options);
      let sums: Float32Array | undefined;
      const reduce = async (context: RingContext): Promise<Float32Array> => {
        if (setting !== null) return twoLevelReduceScatter(context, buffer, segments, setting);
        // The ring adds in place, and the caller's buffer must not change.
        const work = buffer.slice();
        await ringReduceScatter(context, new TensorList([work]), segments, codecs.sumFloats);
        return work.slice(segments[rank]?.begin, segments[rank]?.end);
      };
      await scheduler.run({
        method: 'reduceScatter',
        options,
        operation: OPERATION.REDUCE_SCATTER,
        total: buffer.length,
        bytesPerElement: codecs.sumFloats.bytesPerElement,
        bytes: buffer.byteLength,
        algorithm: 'reduce-scatter',
        busFraction: peerFraction,
        chunkBytes: choiceFor(plan(), buffer.byteLength).chunkBytes,
        stages: [async (context) => void (sums = await reduce(context))],
      });
      // The scheduler runs no stage in a group of one rank, whose sum is its own buffer.
      return sums ?? buffer.slice();
    },

    async broadcast(buffer: Uint8Array | Float32Array, root: number, options: CollectiveOptions) {
      assertTypedArray('broadcast', buffer);
      checkOptions('broadcast', options, OP_OPTIONS);
      assertRank('broadcast', 'root', root, size);
      const bytes = new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength);
      await scheduler.run({
        method: 'broadcast',
        options,
        operation: OPERATION.BROADCAST,
        total: bytes.length,
        bytesPerElement: 1,
        bytes: bytes.length,
        algorithm: 'broadcast',
        busFraction: size > 1 ? 1 : 0,
        chunkBytes: choiceFor(plan(), bytes.length).chunkBytes,
        stages: [(context) => ringBroadcast(context, bytes, root)],
      });
    },

    async sendToRoot(buffer: Uint8Array | Float32Array, source: number, options: CollectiveOptions) {
      assertTypedArray('sendToRoot', buffer);
      checkOptions('sendToRoot', options, OP_OPTIONS);
      assertRank('sendToRoot', 'source', source, size);
      const bytes = new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength);
      await scheduler.run({
        method: 'sendToRoot',
        options,
        operation: OPERATION.SEND_TO_ROOT,
        total: bytes.length,
        bytesPerElement: 1,
        bytes: bytes.length,
        algorithm: 'send',
        busFraction: rank === source && source !== 0 ? 1 : 0,
        chunkBytes: choiceFor(plan(), bytes.length).chunkBytes,
        stages: [(context) => sendToRoot(context, bytes, source)],
      });
    },

    async barrier(options: CollectiveOptions) {
      checkOptions('barrier', options, OP_OPTIONS);
      await scheduler.run({
        method: 'barrier',
        options,
        defaultLane: 'urgent',
        operation: OPERATION.BARRIER,
        total: 0,
        bytesPerElement: codecs.sumFloats.bytesPerElement,
        bytes: 0,
        algorithm: 'barrier',
        busFraction: 0,
        chunkBytes: choiceFor(plan(), 0).chunkBytes,
        stages: [(context) => ringBarrier(context)],
      });
    },

    abort: (reason) => scheduler.fail(new GroupAbortedError(rank, reason)),

    async [Symbol.asyncDispose]() {
      scheduler.fail(new GroupAbortedError(rank, 'it left the process group'));
      await transport[Symbol.asyncDispose]();
    },
  };
}
