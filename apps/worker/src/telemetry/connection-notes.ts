import { describePlan, type Group } from '@circlet/collective';

/** Returns log lines with the all-reduce algorithms, and a warning if local workers cannot share memory. */
export function connectionNotes(
  group: Pick<Group, 'size' | 'sharesMemory' | 'plan'>,
  members: readonly { readonly host: string }[],
): string[] {
  if (group.size === 1) return [];
  // The plan's algorithms are for sockets.
  if (group.plan.hosts.length === 1 && group.sharesMemory)
    return [`${group.size} ranks on 1 host: all-reduce through shared memory`];
  const couldShare = !group.sharesMemory && new Set(members.map(({ host }) => host)).size === 1;
  const sockets =
    "the workers of this host cannot map each other's memory, so gradients travel through sockets, which is slower";
  return [describePlan(group.plan), ...(couldShare ? [sockets] : [])];
}
