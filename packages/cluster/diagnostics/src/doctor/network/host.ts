import { within } from '@circlet/common/internal/waiting';
import { tcpAddress } from '@circlet/protocol';
import type { HostCard } from './messages.ts';
import type { Attempt } from './try-edge.ts';

/** A host that does not finish a connection test within this time is lost. The longest test takes 28 s. */
const TRY_MS = 30_000;

/** A host in `circlet doctor`'s network checks, as the first host (the leader) sees it. The others are its guests. */
export interface Host {
  /** The host's description of itself: its name, address, versions and GPUs. */
  readonly card: HostCard;
  /** Returns the address at which the host `from` reaches this host's echo server, which answers test messages. */
  echoFor(from: Host): string;
  /** Makes this host test its connection to an address. Resolves to null if this host stops answering. */
  try(address: string, furtherPorts?: readonly number[]): Promise<Attempt | null>;
  /** The name by which this host reached the leader. It is empty for the leader itself. */
  readonly dialled: string;
}

export interface Guest extends Host {
  readonly id: string;
  /** Delivers the guest's answer to the pending `try`. */
  tried(attempt: Attempt): void;
  /** The leader calls this when the guest acknowledges the final results, which is its last message. */
  leave(): void;
  /** This resolves on `leave()`, so the leader can wait until every guest has the results. */
  readonly heard: Promise<void>;
}

/** Creates the leader's handle for a guest, from its `hello` message. */
export function guestOf(
  id: string,
  { card, echoPort, dialled }: { readonly card: HostCard; readonly echoPort: number; readonly dialled: string },
  ask: (address: string, furtherPorts?: readonly number[]) => Promise<void>,
): Guest {
  let resolvePendingTry: (attempt: Attempt) => void = () => undefined;
  const { promise: heard, resolve: leave } = Promise.withResolvers<void>();
  let isSilent = false;
  return {
    id,
    card,
    dialled,
    echoFor: () => tcpAddress(card.address, echoPort),
    async try(address, furtherPorts) {
      if (isSilent) return null;
      const attempt = new Promise<Attempt>((resolve) => (resolvePendingTry = resolve));
      await ask(address, furtherPorts);
      const outcome = await within(attempt, TRY_MS, null);
      isSilent = outcome === null;
      return outcome;
    },
    tried: (attempt) => resolvePendingTry(attempt),
    leave,
    heard,
  };
}
