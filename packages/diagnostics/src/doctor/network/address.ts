import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { isVirtual } from '@circlet/common';

/** How a host is seen by others. */
export interface OwnAddress {
  readonly address: string;
  /** The interface that has it; empty where none does. */
  readonly interfaceName: string;
  readonly mtu: number | null;
  /** Interfaces of containers and virtual machines that others cannot reach, with their addresses: `docker0 172.17.0.1`. */
  readonly virtual: readonly string[];
}

export function ownAddress(address: string): OwnAddress {
  const all = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses.map((own) => ({ name, address: own.address })),
  );
  const interfaceName = all.find((own) => own.address === address)?.name ?? '';
  return {
    address,
    interfaceName,
    mtu: mtuOf(interfaceName),
    virtual: all
      .filter(({ name, address: own }) => isVirtual(name) && name !== interfaceName && !own.startsWith('fe80'))
      .map(({ name, address: own }) => `${name} ${own}`),
  };
}

/** Of the network that this process is in, which that of /sys need not be; where there is no IPv6, that of /sys. */
function mtuOf(interfaceName: string): number | null {
  if (interfaceName === '') return null;
  for (const path of [`/proc/sys/net/ipv6/conf/${interfaceName}/mtu`, `/sys/class/net/${interfaceName}/mtu`]) {
    try {
      return Number(readFileSync(path, 'utf8'));
    } catch {
      // Not on this system.
    }
  }
  return null;
}
