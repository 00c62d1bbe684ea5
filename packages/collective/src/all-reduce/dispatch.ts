import type { Codec } from '../codec.ts';
import { evenSegments } from '../segments.ts';
import type { SharedMemory } from '../shared-memory/shared-memory.ts';
import { hasTwoLevels, type Hosts } from '../topology.ts';
import type { SumKernel } from '../wasm-module.ts';
import type { Algorithm, AllReduce } from './algorithm.ts';
import { halvingDoublingAllReduce } from './halving-doubling.ts';
import { ringAllReduce } from './ring.ts';
import { allReduceAcross, localPhasesInFrames, localPhasesInMemory, twoLevelAllReduce } from './two-level.ts';

interface AllReduceSetting {
  /** The ranks of each host. */
  readonly hosts: Hosts;
  /** The shared memory of this host's ranks, or null to use sockets. Float32 sums have the same bits either way. */
  readonly memory: SharedMemory | null;
  /** The op's stream, which has its own queue in the shared memory. */
  readonly lane: 'bulk' | 'urgent';
  /** Sends and combines values within a host, without rounding them. */
  readonly localCodec: Codec;
  /** Combines them like `localCodec`, in shared memory. */
  readonly kernel: SumKernel;
  /** Whether the caller performs the phases within the hosts. */
  readonly acrossHosts: boolean;
}

/**
 * Returns the implementation of an all-reduce algorithm, and the name of the algorithm that actually runs. Two-level
 * reduces within each host, in shared memory or by socket messages (frames), and then between hosts. It becomes the
 * ring if there is only one host, or only one rank on each. The ring of a single host runs in shared memory if there is
 * any. The `stages` run in turn, and each may overlap the other stages of neighboring all-reduces.
 */
export function allReduceBy(
  algorithm: Algorithm,
  { hosts, memory, lane, localCodec, kernel, acrossHosts }: AllReduceSetting,
): { readonly algorithm: Algorithm | 'shared-memory'; readonly stages: readonly AllReduce[] } {
  if (acrossHosts) {
    // Only the middle stages of neighboring ops overlap.
    const nothing: AllReduce = () => Promise.resolve();
    return { algorithm: 'two-level', stages: [nothing, allReduceAcross(hosts, lane === 'urgent', 0), nothing] };
  }
  if (algorithm === 'halving-doubling') return { algorithm, stages: [halvingDoublingAllReduce] };
  if (algorithm === 'two-level' && hasTwoLevels(hosts)) {
    if (memory !== null && lane === 'bulk') {
      return {
        algorithm,
        stages: twoLevelAllReduce(hosts, localPhasesInMemory(memory, kernel, lane, 'gather'), false),
      };
    }
    // Both local phases use the same sockets or the same queue here, so they cannot overlap.
    const phases = memory === null ? localPhasesInFrames(localCodec) : localPhasesInMemory(memory, kernel, lane, lane);
    const inTurn: AllReduce = async (...args) => {
      for (const stage of twoLevelAllReduce(hosts, phases, lane === 'urgent')) await stage(...args);
    };
    return { algorithm, stages: [inTurn] };
  }
  if (memory === null || hosts.length > 1) return { algorithm: 'ring', stages: [ringAllReduce] };
  const inMemory: AllReduce = (context, parts, { factor }) => {
    context.setPhase('shared-memory');
    const op = { reduceScatter: true, allGather: true, kernel, factor, queue: lane };
    return memory.run(context, parts, evenSegments(parts.length, context.size), op);
  };
  return { algorithm: 'shared-memory', stages: [inMemory] };
}
