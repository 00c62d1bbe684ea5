import { createSocket } from 'node:dgram';
import { once } from 'node:events';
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

/**
 * Returns the local address that the kernel's routes choose for packets to another host. Neither the host name nor the
 * first interface reliably gives it. No packet is sent.
 *
 * @throws Error with a `code` if the name or the route does not exist
 */
export async function routeTo(host: string, port: number): Promise<string> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  try {
    const connected = once(socket, 'connect');
    socket.connect(port, host);
    await connected;
    return socket.address().address;
  } finally {
    socket.close();
  }
}
