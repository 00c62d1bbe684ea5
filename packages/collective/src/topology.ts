import { halvingDoublingSchedule } from './all-reduce/halving-doubling.ts';
import { distancesOf } from './bruck.ts';
import { wrap } from './segments.ts';

/** The ranks of each host, in ascending order. Hosts are ordered by their first rank, and each rank is on one. */
export type Hosts = readonly (readonly number[])[];

/** Returns the topology in which all ranks share one host. */
export function oneHost(size: number): Hosts {
  return [Array.from({ length: size }, (_, rank) => rank)];
}

/**
 * Groups ranks into hosts by their IP address. All ranks see the same addresses, so they find the same hosts. Addresses
 * other than TCP count as one host, because they reach no other.
 *
 * @param addresses - One address for each rank, such as `tcp://10.0.0.1:4711`.
 */
export function hostsOf(addresses: readonly string[]): Hosts {
  const ranksAt = new Map<string, number[]>();
  for (const [rank, address] of addresses.entries()) {
    const host = /^tcp:\/\/(.*):[^:]*$/.exec(address)?.[1] ?? '';
    ranksAt.set(host, [...(ranksAt.get(host) ?? []), rank]);
  }
  return [...ranksAt.values()];
}

/** Whether reducing within hosts and then between them (two-level) differs from one ring over all ranks. */
export function hasTwoLevels(hosts: Hosts): boolean {
  return hosts.length > 1 && hosts.some((ranks) => ranks.length > 1);
}

/** Between this many hosts, a ring takes as few hops as any algorithm. */
export const MAX_RING_HOSTS = 3;

/** Whether an all-gather or a reduce-scatter in two levels takes fewer hops between hosts than one ring over all ranks. */
export function gathersInTwoLevels(hosts: Hosts): boolean {
  return hasTwoLevels(hosts) || hosts.length > MAX_RING_HOSTS;
}

/** Returns the two rings of a rank: the ranks of its host, and the ranks with the same local rank on every host. */
export function ringsOf(
  hosts: Hosts,
  rank: number,
): { readonly local: readonly number[]; readonly across: readonly number[] } {
  const local = hosts.find((ranks) => ranks.includes(rank)) ?? [rank];
  const localRank = local.indexOf(rank);
  // A local rank that the smallest host lacks has no ring across hosts.
  const reachesAcross = hosts.every((ranks) => localRank < ranks.length);
  return { local, across: reachesAcross ? hosts.map((ranks) => ranks[localRank] as number) : [] };
}

/** Returns the ranks that halving-doubling and the two-level ops connect this one to. It is symmetric. */
export function directPeers(hosts: Hosts, rank: number): number[] {
  const size = hosts.reduce((sum, ranks) => sum + ranks.length, 0);
  const { sendAllTo, receiveAllFrom, exchanges } = halvingDoublingSchedule(rank, size, 0);
  const peers = new Set(
    [sendAllTo, receiveAllFrom, ...exchanges.map(({ peer }) => peer)].filter((peer) => peer !== null),
  );
  if (gathersInTwoLevels(hosts)) {
    const { local, across } = ringsOf(hosts, rank);
    const connect = (ring: readonly number[], distance: number): void => {
      for (const offset of [distance, -distance])
        peers.add(ring[wrap(ring.indexOf(rank) + offset, ring.length)] as number);
    };
    if (local.length > 1) connect(local, 1);
    if (across.length > 1) distancesOf(across.length).forEach((distance) => connect(across, distance));
  }
  return [...peers].sort((a, b) => a - b);
}
