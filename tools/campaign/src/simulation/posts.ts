import { PeerLostError } from '@circlet/collective';
import { createWindows, type Windows } from '@circlet/collective/internal';
import type { Clock } from './clock.ts';
import type { Network } from './network.ts';
import type { SimulatedProcess } from './process.ts';

type Transport = Parameters<typeof createWindows>[0];
type Listener = Parameters<Transport['onPost']>[0];

/** One rank of a process group. `signal` is aborted when its group has failed. */
interface Addressee extends Pick<Transport, 'rank' | 'signal' | 'fail'> {
  readonly process: SimulatedProcess;
}

interface PostDependencies {
  readonly clock: Clock;
  readonly network: Network;
  /** Draws a message's latency. */
  readonly soon: () => number;
  /** The time in which a host's link sends one value of the head. */
  readonly valueMs: number;
  /** A connection fails when it has been cut for this long. */
  readonly silenceMs: number;
}

const RETRY_MS = 500;

/** Simulates the direct connections of one process group. A rank's link sends one message at a time. */
export function postOffice({ clock, network, soon, valueMs, silenceMs }: PostDependencies): {
  windowsAt(own: Addressee): Windows;
} {
  const ranks = new Map<number, Addressee & { readonly receive: Listener }>();
  return {
    windowsAt(own) {
      const { rank, process, signal, fail } = own;
      let linkFreeMs = 0;
      const post: Transport['post'] = (peer, header, bytes) => {
        const frame = { header, payload: new Uint8Array(bytes), free: () => undefined };
        const deliver = (waitedMs: number): void => {
          const to = ranks.get(peer);
          if (signal.aborted || to === undefined) return;
          if (to.process.isAlive && !network.isApart(process.place, to.process.place))
            to.process.act(() => to.signal.aborted || to.receive(frame));
          else if (waitedMs < silenceMs) process.after(RETRY_MS, () => deliver(waitedMs + RETRY_MS));
          else fail(new PeerLostError(peer, { rank } as never));
        };
        linkFreeMs = Math.max(linkFreeMs, clock.nowMs) + (valueMs * bytes.length) / Float32Array.BYTES_PER_ELEMENT;
        // Real chunks are much smaller than these, so a request without values hardly waits for them.
        const sendingMs = bytes.length === 0 ? 0 : linkFreeMs - clock.nowMs;
        process.after(sendingMs + soon(), () => deliver(0));
        return Promise.resolve();
      };
      const onPost = (receive: Listener): void => void ranks.set(rank, { ...own, receive });
      const transport: Partial<Transport> = { rank, signal, fail, post, onPost, hangUp: () => undefined };
      return createWindows(transport as Transport, /* generation */ 0);
    },
  };
}
