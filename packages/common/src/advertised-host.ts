import { networkInterfaces } from 'node:os';

/** These are the names of the bridges and veth pairs that Docker, libvirt, Podman, LXC and Kubernetes create. */
const VIRTUAL = /^(docker|br-|virbr|veth|podman|cni|flannel|cali|cilium|lxc|lxd|kube|weave)/;

export function isVirtual(interfaceName: string): boolean {
  return VIRTUAL.test(interfaceName);
}

/** Whether a host, as written in `tcp://HOST:PORT` or --metrics-host, can only be reached from this machine. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|::1|\[::1\]|lo)$/i.test(host);
}

/** Splits a ZeroMQ address such as `tcp://10.0.0.1:7000` or `tcp://[fd00::1]:7000`. */
export function hostAndPort(address: string): { readonly host: string; readonly port: number } {
  const [, host = '', port = ''] = /^tcp:\/\/(.+):(\d+|\*)$/.exec(address) ?? [];
  return { host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) };
}

/** Whether a ZeroMQ endpoint, such as `tcp://HOST:PORT` or `ipc://PATH`, can only be reached from its own machine. */
export function isLocalEndpoint(endpoint: string): boolean {
  return endpoint.startsWith('ipc:') || isLoopback(hostAndPort(endpoint).host);
}

/**
 * Returns the address at which other hosts reach a server that listens on `host`. For a wildcard, this is the first
 * address that is not loopback, link-local or a container's. For `::` it is IPv6 if there is no IPv4 address.
 */
export function hostForOthers(host: string, interfaces: Interfaces = networkInterfaces()): string {
  if (!/^(\*|0\.0\.0\.0|::)$/.test(host)) return host;
  const all = Object.entries(interfaces).flatMap(([name, addresses = []]) => (isVirtual(name) ? [] : addresses));
  const external = all.filter(({ internal, address }) => !internal && !address.startsWith('fe80'));
  const families = host === '::' ? ['IPv4', 'IPv6'] : ['IPv4'];
  const [first = '127.0.0.1'] = families.flatMap((wanted) =>
    external.filter(({ family }) => family === wanted).map(({ address }) => address),
  );
  return first;
}

type Interfaces = ReturnType<typeof networkInterfaces>;
