import { networkInterfaces } from 'node:os';
import { isVirtual } from '@circlet/common';
import { readOrEmpty } from '@circlet/common/internal';
import { hostAndPort } from '@circlet/protocol';

/**
 * Lists this host's network interfaces as `eth0 (10.0.0.1)`. The one through which the other ranks reach this rank comes
 * first, and is followed by those that could replace it and are not known to be slower. The list is empty if all ranks have
 * the same address.
 *
 * @param endpoints - The addresses of each rank's sockets.
 */
export function interfacesOf(
  endpoints: readonly (readonly string[])[],
  rank: number,
  interfaces: ReturnType<typeof networkInterfaces> = networkInterfaces(),
  speedOf: (name: string) => number = linkSpeed,
): string[] {
  const addresses = endpoints.map((own) => hostAndPort(own.find((each) => each.startsWith('tcp://')) ?? '').host);
  if (new Set(addresses).size < 2) return [];
  const used = addresses[rank] as string;
  const all = Object.entries(interfaces).flatMap(([name, entries = []]) =>
    entries.map((entry) => ({ name, ...entry })),
  );
  const usedName = all.find(({ address }) => address === used)?.name;
  const isSlower = (name: string): boolean => speedOf(name) > 0 && speedOf(name) < speedOf(usedName ?? '');
  const others = all.filter(
    ({ name, address, internal }) =>
      name !== usedName && !internal && !isVirtual(name) && !address.startsWith('fe80') && !isSlower(name),
  );
  return [
    usedName === undefined ? used : `${usedName} (${used})`,
    ...others.map(({ name, address }) => `${name} (${address})`),
  ];
}

/** Returns a link's speed in Mb/s, as Linux reports it. An unknown speed is 0 or −1. */
function linkSpeed(name: string): number {
  return Number(readOrEmpty(`/sys/class/net/${name}/speed`));
}
