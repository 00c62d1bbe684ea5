import { hostForOthers } from '@circlet/common';
import { hostAndPort, routeTo } from '@circlet/protocol';
import { isLoopback } from '@circlet/security';

/**
 * Returns the default address at which other workers reach this host: the local address of its route to the
 * coordinator. The result is undefined if the coordinator has a loopback address, because all workers are then on this
 * host.
 */
export async function hostForPeers(coordinator: string): Promise<string | undefined> {
  const { host, port } = hostAndPort(coordinator);
  const localAddress = await routeTo(host, port);
  if (!isLoopback(localAddress)) return localAddress;
  // Debian and Ubuntu resolve a host's own name to 127.0.1.1, while workers on other hosts reach it by the same name.
  return isLoopback(host) ? undefined : hostForOthers('*');
}
