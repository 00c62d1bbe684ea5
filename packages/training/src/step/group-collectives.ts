import type { Group } from '@circlet/collective';
import type { Collectives, DeviceGroup } from '@circlet/tensorflow';

/**
 * Connects a compiled graph's collective ops to a process group. Each op names its `lane`, the connection that carries
 * it, and sets `bf16Pairs` if each float32 word of its buffers already holds two bfloat16 values.
 *
 * @param wire - The number format in which float32 gradients are sent.
 */
export function groupCollectives(group: Group, wire: 'fp32' | 'bf16', devices?: DeviceGroup | null): Collectives {
  return {
    allReduce: ({ name, lane, bf16Pairs = false, acrossHosts = false, operation }, buffers, signal) => {
      abortIfNcclFailed(group, devices);
      // Only gradient buckets may travel in bfloat16. Statistics and losses keep their precision.
      return group.allReduce(buffers, {
        name,
        lane,
        signal,
        bf16Pairs,
        acrossHosts,
        operation: operation ?? 'sum',
        wire: name.startsWith('bucket') ? wire : 'fp32',
      });
    },
    allGather: ({ name, lane, counts }, local, signal, out) =>
      group.allGather(local, counts ?? [local.length], { name, lane, signal, ...(out && { out }) }),
    reduceScatter: ({ name, lane, counts }, all, signal) =>
      group.reduceScatter(all, counts ?? [all.length], { name, lane, signal }),
  };
}

/** Call this before an op on the host. After NCCL's failure, the node's other ranks wait in NCCL and would never join it. */
export function abortIfNcclFailed(group: Group, devices?: DeviceGroup | null): void {
  const failure = devices?.failure() ?? null;
  if (failure !== null) group.abort(failure);
}
