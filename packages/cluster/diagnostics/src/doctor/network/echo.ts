import { PortInUseError } from '@circlet/common';
import { listenOnFreePort, portsFor } from '@circlet/common/internal';
import { isIPv6Address, tcpAddress } from '@circlet/protocol';
import { Router } from 'zeromq';
import { MAX_ECHO_BYTES } from '../limits.ts';

/** A request to `circlet doctor`'s network test starts with `ASK` (clock query) or `DATA` (bandwidth test). */
export const ASK = 'ask';
export const DATA = 'data';

/** A server that answers with this host's time, so that others can measure latency, bandwidth and clock offset. */
export interface Echo extends Disposable {
  readonly port: number;
}

/**
 * Starts the server on a free port.
 *
 * @param host - An address of this host, or * for all of them.
 * @throws PortInUseError if it cannot listen there.
 */
export async function startEcho(host: string, wallMs: () => number, portRange?: string): Promise<Echo> {
  const bind = tcpAddress(host, '*');
  const ipv6 = isIPv6Address(bind);
  const socket = new Router({ linger: 0, ipv6, maxMessageSize: MAX_ECHO_BYTES, sendTimeout: 0 });
  try {
    await listenOnFreePort('the doctor', portsFor('worker', portRange), (port) =>
      socket.bind(tcpAddress(host, port || '*')),
    );
  } catch (cause) {
    socket.close();
    throw cause instanceof PortInUseError ? cause : new PortInUseError('the doctor', bind, { cause });
  }
  let isClosed = false;
  const answer = async (): Promise<void> => {
    for await (const [identity, kind, number = Buffer.alloc(0)] of socket) {
      const name = kind?.toString();
      if (name !== ASK && name !== DATA) continue; // The sender is some other program.
      // A peer that has left, or does not read, gets no answer.
      await socket.send([identity as Buffer, number, String(wallMs())]).catch(() => undefined);
    }
  };
  answer().catch((error: unknown) => {
    if (!isClosed) throw error;
  });
  return {
    port: Number(/:(\d+)$/.exec(socket.lastEndpoint ?? '')?.[1]),
    [Symbol.dispose]() {
      isClosed = true;
      socket.close();
    },
  };
}
