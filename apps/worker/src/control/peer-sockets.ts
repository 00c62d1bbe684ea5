import { setTimeout as sleep } from 'node:timers/promises';
import { bindLanes, type BindOptions, type BoundLanes } from '@circlet/collective';
import { hostAndPort } from '@circlet/protocol';
import { listeningAddress, ownAddressTowards, untilAddressChanges } from '@circlet/protocol/internal';

/** The sockets on which a worker receives from its peers in one generation. */
export interface PeerSockets extends BoundLanes {
  /** Resolves when this host has another address, at which these sockets do not listen. It rejects once they are closed. */
  untilStale(): Promise<void>;
}

const RETRY_MS = 250;

/**
 * Binds the sockets at `host`, or else at the address from which this worker reaches its coordinator. While that address
 * is gone, it waits until the signal aborts, as it does when the coordinator drops this worker.
 */
export async function bindPeerSockets(
  { coordinator, host: given }: { readonly coordinator: string; readonly host: string | undefined },
  options: Omit<BindOptions, 'host'>,
  signal: AbortSignal,
): Promise<PeerSockets> {
  const choose = async (): Promise<string | undefined> => {
    const host = given ?? (await ownAddressTowards(hostAndPort(coordinator).host));
    return host === undefined ? undefined : await listeningAddress('a worker', host);
  };
  let host: string | null | undefined;
  while ((host = await choose().catch(() => null)) === null) await sleep(RETRY_MS, undefined, { signal });
  const bound = await bindLanes({ ...options, ...(host !== undefined && { host }) });
  const closing = new AbortController();
  closing.signal.addEventListener('abort', () => bound[Symbol.dispose]());
  const untilStale = untilAddressChanges.bind(null, host, choose, closing.signal);
  return { ...bound, untilStale, [Symbol.dispose]: () => closing.abort() };
}
