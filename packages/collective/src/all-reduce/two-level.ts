import { bruckAllGather, bruckReduceScatter } from '../bruck.ts';
import { bytesOf, type Codec, type GatherCodec } from '../codec.ts';
import { interleaved, type RingContext, subRing } from '../frames.ts';
import { scale } from '../reducer.ts';
import { TensorList } from '../tensor-list.ts';
import { ringAllGather, ringReduceScatter } from '../ring.ts';
import { evenSegments, type Segment } from '../segments.ts';
import type { Queue, SharedMemory } from '../shared-memory/shared-memory.ts';
import { MAX_GATHERED_BYTES, MAX_RING_HOSTS, MIN_RING_STEP_BYTES } from '../thresholds.ts';
import { type Hosts, ringsOf } from '../topology.ts';
import type { SumKernel } from '../wasm-module.ts';
import type { AllReduce } from './algorithm.ts';
import { ringAllReduce } from './ring.ts';

/**
 * The two halves of an all-reduce within one host. `context` is the ring of the host's ranks. `parts` lists the
 * tensors, which count as one buffer, and `segments` has the range of that buffer that each rank sums. Socket messages
 * (frames) and shared memory both add in the ring's order, so their float32 sums have the same bits.
 */
export interface LocalPhases {
  /** Whether the phases use shared memory, where a reduce-scatter writes only to the rank's own segment. */
  readonly isInMemory: boolean;
  reduceScatter(context: RingContext, parts: TensorList, segments: readonly Segment[]): Promise<void>;
  allGather(context: RingContext, parts: TensorList, segments: readonly Segment[]): Promise<void>;
}

/**
 * Runs the phases in shared memory, where a queue is a set of threads.
 *
 * @param gatherQueue - An all-reduce names the queue of its all-gather, which needs no second check of the ranks' ops.
 */
export function localPhasesInMemory(
  memory: SharedMemory,
  kernel: SumKernel,
  queue: Queue,
  gatherQueue?: Queue,
): LocalPhases {
  const defaults = { reduceScatter: false, allGather: false, kernel, factor: 1 };
  return {
    isInMemory: true,
    reduceScatter(context, parts, segments) {
      context.setPhase('shared-memory reduce-scatter');
      return memory.run(context, parts, segments, { ...defaults, reduceScatter: true, queue });
    },
    allGather(context, parts, segments) {
      context.setPhase('shared-memory all-gather');
      const isChecked = gatherQueue !== undefined;
      return memory.run(context, parts, segments, {
        ...defaults,
        allGather: true,
        queue: gatherQueue ?? queue,
        isChecked,
      });
    },
  };
}

/** Runs the phases over sockets. Like shared memory they round nothing, whichever type travels between the hosts. */
export function localPhasesInFrames(float32: Codec, gatherCodec: GatherCodec = float32): LocalPhases {
  return {
    isInMemory: false,
    reduceScatter: (context, parts, segments) => ringReduceScatter(context, parts, segments, float32),
    allGather: (context, parts, segments) => ringAllGather(context, parts, segments, gatherCodec, /* firstStep */ 0),
  };
}

/** Whether the ranks that all-reduce `bytes` between the hosts form a ring. */
export function isRingAcross(numHosts: number, bytes: number): boolean {
  return numHosts <= MAX_RING_HOSTS || bytes / numHosts >= MIN_RING_STEP_BYTES;
}

/**
 * Returns the three stages of the hierarchical all-reduce of Horovod and NCCL. It runs a reduce-scatter within each
 * host, then all-reduces each segment with one rank from every host, and ends with an all-gather within each host. With
 * H hosts, the ranks of a host together send 2(H − 1)/H of the buffer, in 2(H − 1) steps on a ring or else in 2⌈log₂ H⌉.
 *
 * Hosts may differ in size. The smallest decides the number of segments, and surplus ranks own none. With the hosts
 * [0, 1] and [2, 3, 4], ranks 0 and 2 all-reduce the first half, ranks 1 and 3 the second, and rank 4 is surplus.
 *
 * @param hosts - There must be at least two, because sums are scaled and rounded between them.
 * @param isUrgent - Whether a small buffer may send more bytes to save half of its hops.
 */
export function twoLevelAllReduce(hosts: Hosts, phases: LocalPhases, isUrgent: boolean): readonly AllReduce[] {
  const numSegments = Math.min(...hosts.map((ranks) => ranks.length));
  // Steps are numbered as on the largest host, so that a higher step means more progress on hosts of any size.
  const stepsWithin = Math.max(...hosts.map((ranks) => ranks.length)) - 1;
  const stepsAcross = 2 * (hosts.length - 1);
  // `local` lists the ranks of this host.
  const segmentsFor = (local: readonly number[], { length }: TensorList): Segment[] => {
    const segmentsByOwner = evenSegments(length, numSegments);
    return local.map((_, localRank) => segmentsByOwner[localRank] ?? { begin: length, end: length });
  };
  const withinHost =
    (phase: 'reduceScatter' | 'allGather', stepsBefore: number): AllReduce =>
    async (context, parts) => {
      const { local } = ringsOf(hosts, context.self);
      if (local.length > 1) await phases[phase](subRing(context, local, stepsBefore), parts, segmentsFor(local, parts));
    };
  const betweenHosts: AllReduce = (context, parts, options) => {
    const { local } = ringsOf(hosts, context.self);
    const ownSegment = segmentsFor(local, parts)[local.indexOf(context.self)] as Segment;
    return allReduceAcross(hosts, isUrgent, stepsWithin)(context, new TensorList(parts.slices(ownSegment)), options);
  };
  return [withinHost('reduceScatter', 0), betweenHosts, withinHost('allGather', stepsWithin + stepsAcross)];
}

/** Returns the middle stage of the hierarchical all-reduce, in which the ranks with one local rank sum their segment. */
export function allReduceAcross(hosts: Hosts, isUrgent: boolean, stepsBefore: number): AllReduce {
  // `codec` encodes the values that travel between hosts. `factor` scales the sums, as for a mean.
  return async (context, ownValues, { codec, factor }) => {
    const { across } = ringsOf(hosts, context.self);
    if (across.length === 0) return; // A surplus rank owns no segment.
    // `ring.rank` is this rank's position in `across`, whereas `context.self` is its global rank.
    const ring = subRing(interleaved(context), across, stepsBefore);
    // All ranks must add the same terms, so none of them may be rounded on its way.
    if (isUrgent && codec.bytesPerElement === 4 && 4 * ownValues.length * hosts.length <= MAX_GATHERED_BYTES) {
      return gatherAndAdd(ring, across, ownValues, { codec, factor });
    }
    if (isRingAcross(hosts.length, ownValues.length * codec.bytesPerElement)) {
      return ringAllReduce(ring, ownValues, { codec, factor });
    }
    // Bruck's algorithm sends as many bytes as the ring, in fewer and larger steps.
    const segments = evenSegments(ownValues.length, across.length);
    await bruckReduceScatter(ring, across, ownValues, segments, codec);
    if (factor !== 1) ownValues.slices(segments[ring.rank] as Segment).forEach((sums) => scale(sums, factor));
    await bruckAllGather(ring, across, ownValues, segments, codec);
  };
}

/** All-reduces by gathering the values of all members, which each of them then adds in the same order. */
async function gatherAndAdd(
  ring: RingContext,
  members: readonly number[],
  { tensors, length }: TensorList,
  { codec, factor }: Parameters<AllReduce>[2],
): Promise<void> {
  const terms = new Float32Array(members.length * length);
  const segments = evenSegments(terms.length, members.length);
  for (const { values, begin } of tensors) terms.set(values, ring.rank * length + begin);
  await bruckAllGather(ring, members, new TensorList([terms]), segments, codec);
  const sums = terms.subarray(0, length);
  for (const { begin, end } of segments.slice(1)) codec.addInto(sums, bytesOf(terms.subarray(begin, end)));
  if (factor !== 1) scale(sums, factor);
  for (const { values, begin, end } of tensors) values.set(sums.subarray(begin, end));
}
