import { float32Codec } from '../codec.ts';
import type { Reducer } from '../reducer.ts';
import { evenSegments } from '../segments.ts';
import type { SharedMemory } from '../shared-memory/shared-memory.ts';
import { hasTwoLevels, type Hosts } from '../topology.ts';
import type { Algorithm, AllReduce } from './algorithm.ts';
import { halvingDoublingAllReduce } from './halving-doubling.ts';
import { ringAllReduce } from './ring.ts';
import { localPhasesInFrames, localPhasesInMemory, twoLevelAllReduce } from './two-level.ts';

interface AllReduceSetting {
  /** The ranks of each host. */
  readonly hosts: Hosts;
  /** The shared memory of this host's ranks, or null to use sockets. Float32 sums have the same bits either way. */
  readonly memory: SharedMemory | null;
  /** Adds two buffers elementwise. */
  readonly reducer: Reducer;
  /** Whether each 32-bit word of the buffers holds two bfloat16 values instead of one float32. */
  readonly bf16Pairs: boolean;
}

/**
 * Returns the implementation of an all-reduce algorithm, and the name of the algorithm that actually runs. Two-level
 * reduces within each host, in shared memory or by socket messages (frames), and then between hosts. It becomes the
 * ring if there is only one host, or only one rank on each. The ring of a single host runs in shared memory if there is
 * any. `reduce` sums the tensors `parts` as one buffer, and multiplies by `factor` (1 / world size for a mean).
 */
export function allReduceBy(
  algorithm: Algorithm,
  { hosts, memory, reducer, bf16Pairs }: AllReduceSetting,
): { readonly algorithm: Algorithm | 'shared-memory'; readonly reduce: AllReduce } {
  if (algorithm === 'halving-doubling') return { algorithm, reduce: halvingDoublingAllReduce };
  if (algorithm === 'two-level' && hasTwoLevels(hosts)) {
    const phases =
      memory === null ? localPhasesInFrames(float32Codec(reducer)) : localPhasesInMemory(memory, bf16Pairs);
    return { algorithm, reduce: twoLevelAllReduce(hosts, phases) };
  }
  if (memory === null || hosts.length > 1) return { algorithm: 'ring', reduce: ringAllReduce };
  return {
    algorithm: 'shared-memory',
    reduce(context, parts, { factor }) {
      context.setPhase('shared-memory');
      const segments = evenSegments(parts.length, context.size);
      return memory.run(context, parts, segments, { reduceScatter: true, allGather: true, bf16Pairs, factor });
    },
  };
}
