import { isIP } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { bindLanes, type BindOptions, type BoundLanes } from '@circlet/collective';
import { hostAndPort } from '@circlet/protocol';
import {
  listeningAddress,
  ownAddressTowards,
  SHARD_PATIENCE_MS,
  untilAddressChanges,
  whileMissing,
} from '@circlet/protocol/internal';

/** The sockets on which a worker receives from its peers in one generation. */
export interface PeerSockets extends BoundLanes {
  /** Resolves when this host has another address, at which these sockets do not listen. It rejects once they are closed. */
  untilStale(): Promise<void>;
}

const RETRY_MS = 250;
/** A name or an interface at `--host` has this long to follow its host to a new address. */
const NAME_WAIT_MS = 30_000;

/** The address at which this worker has listened last. */
let formerHost: string | undefined;

/**
 * Binds the sockets at `host`, or else at the address from which this worker reaches its coordinator. While that address
 * is missing, it waits at most as long as the coordinator waits for a shard. A fixed address fails once it is replaced.
 *
 * @throws PortInUseError, or the system's error if there is no route to the coordinator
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
  if (formerHost !== undefined) await whileMissing(formerHost, SHARD_PATIENCE_MS, signal);
  const deadlineMs = performance.now() + (given === undefined ? SHARD_PATIENCE_MS : NAME_WAIT_MS);
  const retry = async (error: unknown): Promise<string | undefined> => {
    if (isIP(given ?? '') !== 0 || performance.now() > deadlineMs) throw error;
    await sleep(RETRY_MS, undefined, { signal });
    return await choose().catch(retry);
  };
  const host = await choose().catch(retry);
  formerHost = host;
  const bound = await bindLanes({ ...options, ...(host !== undefined && { host }) });
  const closing = new AbortController();
  closing.signal.addEventListener('abort', () => bound[Symbol.dispose]());
  const untilStale = untilAddressChanges.bind(null, host, choose, closing.signal);
  return { ...bound, untilStale, [Symbol.dispose]: () => closing.abort() };
}
