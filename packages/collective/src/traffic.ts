import type { Edge } from './edge.ts';
import type { Group } from './group.ts';
import { memoryTransports } from './memory-transport.ts';
import { ringGroup, type RingGroupOptions } from './ring-group.ts';
import type { Hosts } from './topology.ts';

/** The load that some collective ops put on the network between hosts. */
export interface Traffic {
  /** The longest chain of messages between hosts in which each was sent after the one before had arrived. */
  readonly hops: number;
  /** The bytes that each host has sent to other hosts. */
  readonly bytesByHost: readonly number[];
}

/**
 * Runs `body` on every rank of a group that lives in this process, and counts its messages between hosts. The real
 * algorithms run, so this tells the traffic of a cluster of any size.
 */
export async function countTraffic(
  options: Omit<RingGroupOptions, 'generation'> & { readonly hosts: Hosts },
  body: (group: Group) => Promise<unknown>,
): Promise<Traffic> {
  const hostOf = new Map(options.hosts.flatMap((ranks, host) => ranks.map((rank) => [rank, host] as const)));
  const bytesByHost = options.hosts.map(() => 0);
  // These are Lamport clocks, which advance only between hosts.
  const clocks = new Array<number>(hostOf.size).fill(0);
  const arrivals = new WeakMap<object, number>();
  const counted = (edge: Edge, rank: number, receiver: number): Edge => ({
    send(header, payload) {
      const host = hostOf.get(rank) as number;
      const isRemote = host !== hostOf.get(receiver);
      if (isRemote) bytesByHost[host] = (bytesByHost[host] as number) + payload.byteLength;
      arrivals.set(header, (clocks[rank] as number) + Number(isRemote));
      return edge.send(header, payload);
    },
    async receive(sequence) {
      const frame = await edge.receive(sequence);
      // Yielding lets the rank's queued sends go out before its clock advances, as they do not depend on this frame.
      await new Promise((resolve) => setImmediate(resolve));
      clocks[rank] = Math.max(clocks[rank] as number, arrivals.get(frame.header) ?? 0);
      return frame;
    },
  });
  const groups = memoryTransports(hostOf.size).map((transport) => {
    const { rank, size, lanes } = transport;
    const onRing = (edge: Edge): Edge => counted(edge, rank, (rank + 1) % size);
    return ringGroup(
      {
        ...transport,
        lanes: { bulk: onRing(lanes.bulk), urgent: onRing(lanes.urgent) },
        direct: (lane, peer) => counted(transport.direct(lane, peer), rank, peer),
      },
      { ...options, generation: 1 },
    );
  });
  await Promise.all(groups.map(body));
  return { hops: Math.max(...clocks), bytesByHost };
}
