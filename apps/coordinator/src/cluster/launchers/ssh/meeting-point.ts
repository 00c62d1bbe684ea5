import { hostname } from 'node:os';
import { routeTo } from '@circlet/protocol';
import { isLoopback } from '@circlet/security';
import { parseRendezvous } from '../task.ts';
import { hostNameOf } from './connection.ts';

/** Returns where the hosts find task 0. To the others, `localhost` would mean themselves, so it becomes this machine's address. */
export async function meetingPoint(
  [first, ...others]: readonly string[],
  rendezvous: string | undefined,
): Promise<ReturnType<typeof parseRendezvous>> {
  const named = parseRendezvous(rendezvous ?? (await hostNameOf(first as string)));
  const isThisMachine = isLoopback(named.host) && isLoopback(await hostNameOf(first as string));
  if (!isThisMachine) return named;
  for (const other of others) {
    const name = await hostNameOf(other);
    // A host behind ssh's ProxyJump may have no route from here.
    const host = isLoopback(name) ? name : await routeTo(name).catch(() => hostname());
    if (!isLoopback(host)) return { ...named, host };
  }
  return named;
}
