import { hostForOthers } from '@circlet/common';
import { hostAndPort, routeTo } from '@circlet/protocol';
import { isLoopback } from '@circlet/security';

/**
 * By which address the other workers find this host, if it was not told: the one from which its route to the coordinator leaves.
 *
 * @returns undefined where the coordinator was named by a loopback address: then all workers are on this host
 */
export async function hostForPeers(coordinator: string): Promise<string | undefined> {
  const { host, port } = hostAndPort(coordinator);
  const own = await routeTo(host, port);
  if (!isLoopback(own)) return own;
  // Debian and Ubuntu resolve a host's own name to 127.0.1.1, while workers on other hosts reach it by the same name.
  return isLoopback(host) ? undefined : hostForOthers('*');
}
