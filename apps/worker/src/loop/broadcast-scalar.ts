import type { Group } from '@circlet/collective';

/** Broadcasts one number from rank 0, rounded to fp32, so that all ranks base a decision on the same value. */
export async function broadcastScalar(group: Group, name: string, value: number): Promise<number> {
  const shared = Float32Array.of(value);
  // The `urgent` lane is a connection for small messages, which do not queue behind the gradients.
  await group.broadcast(shared, 0, { name, lane: 'urgent' });
  return shared[0] as number;
}

/** Returns rank 0's `flag` on every rank. */
export async function broadcastFlag(group: Group, name: string, flag: boolean): Promise<boolean> {
  return (await broadcastScalar(group, name, flag ? 1 : 0)) === 1;
}

/** Returns on every rank whether any rank's `flag` is set. */
export async function isSetOnAnyRank(group: Group, name: string, flag: boolean): Promise<boolean> {
  const counts = new Array<number>(group.size).fill(1);
  return (await group.allGather(Int32Array.of(flag ? 1 : 0), counts, { name, lane: 'urgent' })).includes(1);
}
