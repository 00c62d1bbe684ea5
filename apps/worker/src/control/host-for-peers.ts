import { hostAndPort, routeTo } from '@circlet/protocol';
import { isLoopback } from '@circlet/security';

/**
 * By which address the other workers find this host, if it was not told: the one from which its route to the coordinator leaves.
 *
 * @returns undefined where the coordinator is reached through the loopback: then all workers are on this host
 */
export async function hostForPeers(coordinator: string): Promise<string | undefined> {
  const { host, port } = hostAndPort(coordinator);
  const own = await routeTo(host, port);
  return isLoopback(own) ? undefined : own;
}
