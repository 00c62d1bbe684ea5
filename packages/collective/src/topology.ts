import { halvingDoublingSchedule } from './all-reduce/halving-doubling.ts';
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

/** Returns the ranks that the halving-doubling and two-level all-reduces connect this one to. It is symmetric. */
export function directPeers(hosts: Hosts, rank: number): number[] {
  const size = hosts.reduce((sum, ranks) => sum + ranks.length, 0);
  const { sendAllTo, receiveAllFrom, exchanges } = halvingDoublingSchedule(rank, size, 0);
  const peers = new Set(
    [sendAllTo, receiveAllFrom, ...exchanges.map(({ peer }) => peer)].filter((peer) => peer !== null),
  );
  if (hasTwoLevels(hosts)) {
    const { local, across } = ringsOf(hosts, rank);
    for (const ring of [local, across].filter((ranks) => ranks.length > 1)) {
      const localRank = ring.indexOf(rank);
      peers.add(ring[wrap(localRank + 1, ring.length)] as number).add(ring[wrap(localRank - 1, ring.length)] as number);
    }
  }
  return [...peers].sort((a, b) => a - b);
}
