import { isIPv6 } from 'node:net';
import { hostAndPort } from '@circlet/common/internal';

export { hostAndPort };

/** Formats a ZeroMQ address. The port `*` stands for any free port. */
export function tcpAddress(host: string, port: number | '*'): string {
  return `tcp://${isIPv6(host) ? `[${host}]` : host}:${port}`;
}

/**
 * Whether a ZeroMQ socket needs the option `ipv6` for an address. It is not always set, because ZeroMQ would then
 * report a socket on 0.0.0.0 as `[::ffff:0.0.0.0]`.
 */
export function isIPv6Address(address: string): boolean {
  return isIPv6(hostAndPort(address).host);
}
