import type { Group } from '@circlet/collective';
import type { Collectives, Port } from '@circlet/tensorflow';

/** The graph copies an all-gather's result, so each of its ops gathers into the same array in every step. */
const gathered = new WeakMap<Port, Float32Array>();

/**
 * Connects a compiled graph's collective ops to a process group. Each op names its `lane`, the connection that carries
 * it, and sets `bf16Pairs` if each float32 word of its buffers already holds two bfloat16 values.
 *
 * @param wire - The number format in which float32 gradients are sent.
 */
export function groupCollectives(group: Group, wire: 'fp32' | 'bf16'): Collectives {
  return {
    allReduce: ({ name, lane, bf16Pairs = false, operation }, buffers, signal) =>
      // Only gradient buckets may travel in bfloat16. Statistics and losses keep their precision.
      group.allReduce(buffers, {
        name,
        lane,
        signal,
        bf16Pairs,
        operation: operation ?? 'sum',
        wire: name.startsWith('bucket') ? wire : 'fp32',
      }),
    async allGather(port, local, signal) {
      const { name, lane, counts = [local.length] } = port;
      const out = gathered.get(port);
      // A failed op may still write to its array while the step is repeated, so only a success gives it back.
      gathered.delete(port);
      const all = await group.allGather(local, counts, { name, lane, signal, ...(out && { out }) });
      gathered.set(port, all);
      return all;
    },
    reduceScatter: ({ name, lane, counts }, all, signal) =>
      group.reduceScatter(all, counts ?? [all.length], { name, lane, signal }),
  };
}
