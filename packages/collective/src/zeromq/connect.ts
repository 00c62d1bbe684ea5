import { availableParallelism } from 'node:os';
import { warnOfUnknownOptions } from '@circlet/common/internal';
import { ALGORITHMS } from '../all-reduce/algorithm.ts';
import type { Known } from '../arguments.ts';
import { CollectiveArgumentError } from '../errors.ts';
import type { Group } from '../group.ts';
import { MergeThread } from '../merge-thread.ts';
import { calibrate } from '../plan/calibrate.ts';
import { choosePlan, type CollectivePlan, fixedPlan, assertOverrides, type PlanOverrides } from '../plan/plan.ts';
import { GROUP_OPTIONS, ringGroup, type RingGroupOptions } from '../ring-group.ts';
import { MAX_THREADS } from '../shared-memory/region.ts';
import { type Queue, SharedMemory } from '../shared-memory/shared-memory.ts';
import { directPeers, hasTwoLevels, hostsOf, ringsOf } from '../topology.ts';
import { defaultReducer } from '../wasm-reducer.ts';
import { type BoundLanes, REGION_INDEX } from './lane-sockets.ts';
import { zeromqTransport, type ZeromqTransportOptions } from './transport.ts';

export type ConnectGroupOptions = Omit<ZeromqTransportOptions, 'peers'> &
  Omit<RingGroupOptions, 'sharedMemory' | 'hosts' | 'plan'> & {
    /**
     * The number of threads, from 1 to 4, that share this rank's part of an all-reduce in shared memory. The ranks of a host use the
     * smallest of their numbers. The default is half of this rank's CPUs, divided by the number of ranks that share them.
     * From 2 on, a further thread adds the values that arrive from other hosts.
     */
    readonly sharedMemoryThreads?: number;
  };

const CONNECT_OPTIONS: Known<ConnectGroupOptions> = {
  job: true,
  rank: true,
  endpoints: true,
  connectTimeoutMs: true,
  sharedMemoryThreads: true,
  ...GROUP_OPTIONS,
};

/**
 * Forms a process group over ZeroMQ, like `init_process_group`. Ops between the ranks of one host use
 * shared memory where it is available. Unless the options name an algorithm, the ranks measure their network and agree
 * on a plan: an algorithm for each buffer size, and the number of parallel TCP connections (`streams`).
 *
 * @param bound - This rank's sockets, from {@link bindLanes}. A lane is an ordered queue of ops, like a CUDA stream.
 * @param options - `endpoints` lists the addresses of every rank's sockets and shared memory (region), in rank order.
 * All ranks must pass the same `job` and `generation`, which numbers the job's successive process groups.
 * @throws ConnectError, or CollectiveArgumentError if the ranks passed different options
 * @example
 * const lanes = await bindLanes();
 * const group = await connectGroup(lanes, { job: 'run-1', generation: 1, rank: 0, endpoints: [lanes.endpoints] });
 * await group.allReduce(Float32Array.of(1, 2, 3), { name: 'gradients' }); // This sums in place.
 */
export async function connectGroup(bound: BoundLanes, options: ConnectGroupOptions): Promise<Group> {
  warnOfUnknownOptions('connectGroup', options, CONNECT_OPTIONS, { synonyms: { worldSize: 'endpoints' } });
  assertOverrides(options);
  const { sharedMemoryThreads: threads } = options;
  assertThreads(threads);
  const { rank, endpoints, reducer = defaultReducer(), algorithm = 'auto' } = options;
  const size = endpoints.length;
  const hosts = hostsOf(endpoints.map(([firstAddress = '']) => firstAddress));
  const transport = await zeromqTransport(bound, { ...options, peers: directPeers(hosts, rank) });
  const { local: ranksOnHost } = ringsOf(hosts, rank);
  const regions = ranksOnHost.map((member) => endpoints[member]?.[REGION_INDEX] ?? '');

  // The ranks need a working group to agree on shared memory and a plan. It starts on sockets with a fixed plan, and
  // reads these two variables through callbacks, so that it follows each decision.
  let memory: SharedMemory | null = null;
  let plan: CollectivePlan = fixedPlan(hosts, options);
  const usePlan = (next: CollectivePlan): void => void (plan = next);
  const commonOptions = { reducer, hosts, plan: () => plan, sharedMemory: () => memory };
  // The ops that form the group are not the caller's, so they have no listeners and no timeouts.
  const setupGroup = ringGroup(transport, {
    generation: options.generation,
    deadlockWarningMs: null,
    ...commonOptions,
  });
  const queues = sharedMemoryQueues(size, hasTwoLevels(hosts));
  const openedMemory = await SharedMemory.open(ranksOnHost.indexOf(rank), regions, queues, threads).catch(() => null);
  try {
    const threadCounts = await exchangeSettings(setupGroup, options, openedMemory?.numThreads ?? 0);
    // A host uses shared memory only if all its ranks have opened it.
    const numThreads = Math.min(...ranksOnHost.map((member) => threadCounts[member] ?? 0));
    if (openedMemory !== null && numThreads > 0) memory = Object.assign(openedMemory, { numThreads });
    else await openedMemory?.[Symbol.asyncDispose]();
    const streamCountsToTry = options.streams == null ? [1, 2, 4] : [options.streams];
    const streamCounts = streamCountsToTry.map((count) => Math.min(count, transport.maxStreams));
    const useStreams = (count: number): void => transport.useStreams(count);
    // If all ranks share memory, there is no algorithm to choose.
    const hasChoice = hosts.length > 1 || memory === null;
    if (algorithm === 'auto' && size > 1 && hasChoice) {
      const measuring = { group: setupGroup, hosts, reducer, usePlan, useStreams, streams: [...new Set(streamCounts)] };
      const sharesMemory = hosts.every(
        (ranks) => ranks.length === 1 || ranks.every((each) => threadCounts[each] !== 0),
      );
      const calibration = await calibrate({ ...measuring, sharesMemory, nowMs: () => performance.now() });
      plan = choosePlan(calibration, hosts, options);
    } else {
      plan = { ...plan, streams: streamCounts[0] ?? 1 };
      useStreams(plan.streams);
    }
  } catch (error) {
    await setupGroup[Symbol.asyncDispose]();
    await openedMemory?.[Symbol.asyncDispose]();
    throw error;
  }
  // A thread only adds handovers where the ranks lack cores, and it cannot run the caller's own reducer.
  const hasCores = (threads ?? openedMemory?.numThreads ?? availableParallelism() / (2 * ranksOnHost.length)) >= 2;
  const mergeThread = hosts.length > 1 && hasCores && options.reducer === undefined ? await MergeThread.start() : null;
  const group = ringGroup(transport, { ...options, ...commonOptions }, mergeThread);
  return {
    ...group,
    plan,
    sharesMemory: memory !== null,
    async [Symbol.asyncDispose]() {
      await group[Symbol.asyncDispose]();
      await Promise.all([memory?.[Symbol.asyncDispose](), mergeThread?.[Symbol.asyncDispose]()]);
    },
  };
}

function assertThreads(threads: number | undefined): void {
  if (threads !== undefined && !(Number.isInteger(threads) && threads >= 1 && threads <= MAX_THREADS)) {
    throw new CollectiveArgumentError(
      `expected sharedMemoryThreads to be an integer from 1 to ${MAX_THREADS}, got ${threads}`,
    );
  }
}

function sharedMemoryQueues(size: number, isHierarchical: boolean): Queue[] {
  // Each queue has its own threads in shared memory. `bulk` sums gradient buckets, `urgent` runs small ops, and
  // `gather` runs the last stage of a hierarchical all-reduce.
  const queues: Queue[] = ['bulk'];
  // Two ranks exchange their small buffers in one hop, which is not worth another thread.
  if (size > 2) queues.push('urgent');
  if (isHierarchical) queues.push('gather');
  return queues;
}

/**
 * Checks that all ranks have the same overrides, and returns each rank's number of shared-memory threads, or 0.
 * @throws CollectiveArgumentError if the overrides differ
 */
async function exchangeSettings(group: Group, overrides: PlanOverrides, numThreads: number): Promise<number[]> {
  const { rank, size } = group;
  const { algorithm = 'auto', chunkBytes, streams } = overrides;
  // An automatic choice travels as the algorithm −1, or as 0 bytes or streams.
  const algorithmIndex = algorithm === 'auto' ? -1 : ALGORITHMS.indexOf(algorithm);
  const settings = Int32Array.of(numThreads, algorithmIndex, chunkBytes ?? 0, streams ?? 0);
  const lengthsByRank = new Array<number>(size).fill(settings.length);
  const all = await group.allGather(settings, lengthsByRank, { name: 'agreement', lane: 'urgent' });
  const settingsOf = (member: number): Int32Array =>
    all.subarray(member * settings.length, (member + 1) * settings.length);
  // Only the first word, the thread count, may differ between ranks.
  const differingRank = lengthsByRank.findIndex((_, member) =>
    settingsOf(member).some((word, index) => index > 0 && word !== settings[index]),
  );
  if (differingRank >= 0) {
    throw new CollectiveArgumentError(
      `rank ${rank} was given algorithm, chunkBytes and streams ${describe(settings)}, rank ${differingRank} ${describe(settingsOf(differingRank))}; give all ranks the same`,
    );
  }
  return lengthsByRank.map((_, member) => settingsOf(member)[0] ?? 0);
}

function describe([, algorithm = -1, chunkBytes, streams]: Int32Array): string {
  const [chunk, connections] = [chunkBytes, streams].map((value) => (value === 0 ? 'auto' : String(value)));
  return `${ALGORITHMS[algorithm] ?? 'auto'}, ${chunk}, ${connections}`;
}
