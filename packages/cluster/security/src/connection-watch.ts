import type { Socket } from 'zeromq';
import type { OnStranger } from './stranger.ts';

// This file detects that a listening socket has lost its last authorized peer. ZeroMQ's events do not say which
// connection they are about, so it counts the connections in each state: handshaking, then authorized or rejected.
//
// A disconnect can be ambiguous. Suppose that A is authorized, B is handshaking, and one of them disconnects. If B's
// handshake then ends, it was A that left. If the handshake times out, it was B.

export interface ConnectionWatch {
  /** Registers a listener for the closing of the last authorized connection. Unauthorized peers do not trigger it. */
  onLast(listener: () => void): void;
}

/** A peer with valid keys finishes its handshake within this time, even on a busy host. */
const HANDSHAKE_MS = 2_000;

/**
 * Starts watching a socket, and reports unauthorized peers to `onStranger`. Call it before binding, to miss no event.
 *
 * Without authentication any peer is accepted, and one that stays connected hides a worker's disconnect. A caller that
 * must know at once should also watch its own outgoing connection to that worker.
 */
export function watchConnections(socket: Pick<Socket, 'events'>, onStranger: OnStranger): ConnectionWatch {
  const counts = { handshaking: 0, authorized: 0, rejected: 0 };
  // Each ambiguous disconnect has a timer here, oldest first. It lowers no count until it is resolved.
  const ambiguous: NodeJS.Timeout[] = [];
  let onLast: () => void = () => undefined;

  socket.events.on('accept', () => counts.handshaking++);
  socket.events.on('handshake', () => endHandshake('authorized'));
  // The allow-list has already reported the peers that it rejects.
  socket.events.on('handshake:error:auth', () => endHandshake('rejected'));
  for (const event of ['handshake:error:protocol', 'handshake:error:other'] as const) {
    socket.events.on(event, () => {
      endHandshake('rejected');
      onStranger('no-keys');
    });
  }
  socket.events.on('disconnect', () => {
    // A rejected connection is about to close, so it is the likeliest one.
    if (counts.rejected > 0) counts.rejected--;
    else if (counts.handshaking === 0) closeAuthorized(1);
    else if (counts.authorized === 0) closeHandshaking();
    else ambiguous.push(setTimeout(onHandshakeTimeout, HANDSHAKE_MS).unref());
  });
  return { onLast: (listener) => (onLast = listener) };

  function endHandshake(outcome: 'authorized' | 'rejected'): void {
    counts[outcome]++;
    counts.handshaking--;
    // Each unfinished handshake can explain one ambiguous disconnect. The rest must have been authorized peers.
    const numUnexplained = Math.max(0, ambiguous.length - counts.handshaking);
    const resolved = ambiguous.splice(0, numUnexplained);
    resolved.forEach((timer) => clearTimeout(timer));
    if (resolved.length > 0) closeAuthorized(resolved.length);
  }
  function onHandshakeTimeout(): void {
    ambiguous.shift();
    closeHandshaking();
  }
  function closeAuthorized(count: number): void {
    counts.authorized -= count;
    if (counts.authorized <= 0) onLast();
  }
  /** A peer that closes during the handshake does not speak ZeroMQ. */
  function closeHandshaking(): void {
    counts.handshaking--;
    onStranger('no-keys');
  }
}
