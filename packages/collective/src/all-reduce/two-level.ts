import type { Codec } from '../codec.ts';
import { type RingContext, subRing } from '../frames.ts';
import { TensorList } from '../tensor-list.ts';
import { ringAllGather, ringReduceScatter } from '../ring.ts';
import { evenSegments, type Segment } from '../segments.ts';
import type { SharedMemory } from '../shared-memory/shared-memory.ts';
import { type Hosts, ringsOf } from '../topology.ts';
import type { AllReduce } from './algorithm.ts';
import { ringAllReduce } from './ring.ts';

/**
 * The two halves of an all-reduce within one host. `context` is the ring of the host's ranks. `parts` lists the
 * tensors, which count as one buffer, and `segments` has the range of that buffer that each rank sums. Socket messages
 * (frames) and shared memory both add in the ring's order, so their float32 sums have the same bits.
 */
export interface LocalPhases {
  reduceScatter(context: RingContext, parts: TensorList, segments: readonly Segment[]): Promise<void>;
  allGather(context: RingContext, parts: TensorList, segments: readonly Segment[]): Promise<void>;
}

/** Runs the phases in the host's shared memory. With `bf16Pairs`, each 32-bit word holds two bfloat16 values. */
export function localPhasesInMemory(memory: SharedMemory, bf16Pairs: boolean): LocalPhases {
  const neither = { reduceScatter: false, allGather: false, bf16Pairs, factor: 1 };
  return {
    reduceScatter(context, parts, segments) {
      context.setPhase('shared-memory reduce-scatter');
      return memory.run(context, parts, segments, { ...neither, reduceScatter: true });
    },
    allGather(context, parts, segments) {
      context.setPhase('shared-memory all-gather');
      return memory.run(context, parts, segments, { ...neither, allGather: true });
    },
  };
}

/** Runs the phases over sockets. Like shared memory they use float32, whichever type travels between the hosts. */
export function localPhasesInFrames(float32: Codec): LocalPhases {
  return {
    reduceScatter: (context, parts, segments) => ringReduceScatter(context, parts, segments, float32),
    allGather: (context, parts, segments) => ringAllGather(context, parts, segments, float32, 0),
  };
}

/**
 * The hierarchical all-reduce of Horovod and NCCL. It runs a reduce-scatter within each host, then all-reduces each
 * segment on a ring with one rank from every host, and ends with an all-gather within each host. With H hosts it takes
 * 2(H − 1) steps between hosts, in which the ranks of a host together send 2(H − 1)/H of the buffer.
 *
 * Hosts may differ in size. The smallest decides the number of segments, and surplus ranks own none.
 *
 * @param hosts - There must be at least two, because sums are scaled and rounded in the ring between them.
 */
export function twoLevelAllReduce(hosts: Hosts, phases: LocalPhases): AllReduce {
  const numSegments = Math.min(...hosts.map((ranks) => ranks.length));
  // Steps are numbered as on the largest host, so that a higher step means more progress on hosts of any size.
  const stepsWithin = Math.max(...hosts.map((ranks) => ranks.length)) - 1;
  const stepsAcross = 2 * (hosts.length - 1);
  // `codec` encodes the values that travel between hosts. `factor` scales the sums, as for a mean.
  return async (context, parts, { codec, factor }) => {
    const { local, across } = ringsOf(hosts, context.self);
    const owned = evenSegments(parts.length, numSegments);
    const empty: Segment = { begin: parts.length, end: parts.length };
    const segments = local.map((_, localRank) => owned[localRank] ?? empty);
    if (local.length > 1) await phases.reduceScatter(subRing(context, local, 0), parts, segments);
    if (across.length > 1) {
      const ownedParts = new TensorList([...parts.slices(segments[local.indexOf(context.self)] as Segment)]);
      await ringAllReduce(subRing(context, across, stepsWithin), ownedParts, { codec, factor });
    }
    if (local.length > 1) await phases.allGather(subRing(context, local, stepsWithin + stepsAcross), parts, segments);
  };
}
