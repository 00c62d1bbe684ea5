import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { isVirtual } from '@circlet/common';

/** The address and interface through which other hosts reach this one. */
export interface OwnAddress {
  readonly address: string;
  /** The name of the address's interface, or an empty string if no interface has it. */
  readonly interfaceName: string;
  readonly mtu: number | null;
  /** The host's other, virtual interfaces, such as `docker0 172.17.0.1`, which other hosts cannot reach. */
  readonly virtual: readonly string[];
}

export function ownAddress(address: string): OwnAddress {
  const all = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses.map((entry) => ({ name, address: entry.address })),
  );
  const interfaceName = all.find((entry) => entry.address === address)?.name ?? '';
  return {
    address,
    interfaceName,
    mtu: mtuOf(interfaceName),
    virtual: all
      .filter(({ name, address: entry }) => isVirtual(name) && name !== interfaceName && !entry.startsWith('fe80'))
      .map(({ name, address: entry }) => `${name} ${entry}`),
  };
}

/** Reads an interface's MTU. /proc needs IPv6 but comes first, because /sys may show another network namespace. */
function mtuOf(interfaceName: string): number | null {
  if (interfaceName === '') return null;
  for (const path of [`/proc/sys/net/ipv6/conf/${interfaceName}/mtu`, `/sys/class/net/${interfaceName}/mtu`]) {
    try {
      return Number(readFileSync(path, 'utf8'));
    } catch {
      // This system lacks the file.
    }
  }
  return null;
}
