import { halvingDoublingSchedule } from './all-reduce/halving-doubling.ts';
import { distancesOf } from './bruck.ts';
import { wrap } from './segments.ts';
import { MAX_RING_HOSTS } from './thresholds.ts';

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

/** Whether an all-gather or a reduce-scatter in two levels takes fewer hops between hosts than one ring over all ranks. */
export function gathersInTwoLevels(hosts: Hosts): boolean {
  return hasTwoLevels(hosts) || hosts.length > MAX_RING_HOSTS;
}

/**
 * Returns the two rings of a rank. With hosts [[0, 1], [2, 3]], rank 1 has the `local` ring [0, 1] of its host, and the
 * ring [1, 3] `across` hosts, of the ranks with its local rank.
 */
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

/** Lists the ranks that this one needs a connection to, for algorithms other than the ring. They list it in turn. */
export function directPeers(hosts: Hosts, rank: number): number[] {
  const peers = halvingDoublingPeers(rank, hosts.flat().length);
  if (gathersInTwoLevels(hosts)) {
    const { local, across } = ringsOf(hosts, rank);
    if (local.length > 1) peers.push(...neighborsAt([1], local, rank));
    // Between hosts, Bruck's algorithm exchanges data at the distances 1, 2, 4, and so on.
    if (across.length > 1) peers.push(...neighborsAt(distancesOf(across.length), across, rank));
  }
  return [...new Set(peers)].sort((a, b) => a - b);
}

/** Lists a rank's partners in the halving-doubling all-reduce, which are the same for any length of buffer. */
function halvingDoublingPeers(rank: number, size: number): number[] {
  const { sendAllTo, receiveAllFrom, exchanges } = halvingDoublingSchedule(rank, size, /* length */ 0);
  return [sendAllTo, receiveAllFrom, ...exchanges.map(({ peer }) => peer)].filter((peer) => peer !== null);
}

/** Lists the members of a ring at these distances from `rank`, in both directions. */
function neighborsAt(distances: readonly number[], ring: readonly number[], rank: number): number[] {
  const at = (offset: number): number => ring[wrap(ring.indexOf(rank) + offset, ring.length)] as number;
  return distances.flatMap((distance) => [at(distance), at(-distance)]);
}
