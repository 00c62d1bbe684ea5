import { networkInterfaces } from 'node:os';

/** Bridges and pairs that Docker, libvirt, Podman, LXC and the networks of Kubernetes make. */
const VIRTUAL = /^(docker|br-|virbr|veth|podman|cni|flannel|cali|cilium|lxc|lxd|kube|weave)/;

export function isVirtual(interfaceName: string): boolean {
  return VIRTUAL.test(interfaceName);
}

/**
 * By which address others find what listens on `host`. Of all addresses of this host: the first that is neither the loopback's nor
 * one of containers; on `::` one of IPv6 where there is no other, but none that is valid on its own link alone.
 */
export function hostForOthers(host: string, interfaces: Interfaces = networkInterfaces()): string {
  if (!/^(\*|0\.0\.0\.0|::)$/.test(host)) return host;
  const all = Object.entries(interfaces).flatMap(([name, own = []]) => (isVirtual(name) ? [] : own));
  const addresses = all.filter(({ internal, address }) => !internal && !address.startsWith('fe80'));
  const families = host === '::' ? ['IPv4', 'IPv6'] : ['IPv4'];
  const [first = '127.0.0.1'] = families.flatMap((wanted) =>
    addresses.filter(({ family }) => family === wanted).map(({ address }) => address),
  );
  return first;
}

type Interfaces = ReturnType<typeof networkInterfaces>;
