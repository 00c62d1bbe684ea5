import { describePlan, type Group } from '@circlet/collective';

/** Returns log lines with the all-reduce algorithms, and a warning if local workers cannot share memory. */
export function connectionNotes(
  group: Pick<Group, 'size' | 'sharesMemory' | 'plan'>,
  members: readonly { readonly host: string }[],
): string[] {
  if (group.size === 1) return [];
  const isOneHost = new Set(members.map(({ host }) => host)).size === 1;
  const sockets =
    "the workers of this host cannot map each other's memory, so gradients travel through sockets, which is slower";
  return [describePlan(group.plan), ...(isOneHost && !group.sharesMemory ? [sockets] : [])];
}
