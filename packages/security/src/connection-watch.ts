import type { Socket } from 'zeromq';
import type { OnStranger } from './stranger.ts';

/** Infers when a listening socket loses its authorized peers, by counting ZeroMQ's events, which name no connection. */
export interface ConnectionWatch {
  /** Registers a listener for the closing of the last accepted connection. Unauthorized peers do not trigger it. */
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
  // These count the open connections in each state: in the handshake, rejected but not yet closed, and accepted.
  let numHandshakes = 0;
  let numRejected = 0;
  let numAccepted = 0;
  /** A disconnect during a handshake is ambiguous, so it waits here. If its timer fires, the peer was unauthorized. */
  const undecided: NodeJS.Timeout[] = [];
  let onLast: () => void = () => undefined;
  const onAcceptedClosed = (num: number): void => {
    numAccepted -= num;
    if (numAccepted <= 0) onLast();
  };
  const onHandshakeEnd = (): void => {
    numHandshakes--;
    // If there are more undecided disconnects than open handshakes, the surplus belongs to accepted connections.
    const wereAccepted = undecided.splice(0, undecided.length - numHandshakes);
    wereAccepted.forEach((timer) => clearTimeout(timer));
    if (wereAccepted.length > 0) onAcceptedClosed(wereAccepted.length);
  };
  const onUnauthorizedClosed = (): void => {
    // The peer closed during the handshake, so it does not speak ZeroMQ.
    numHandshakes--;
    onStranger('no-keys');
  };
  const onRejected = (): void => {
    numRejected++;
    onHandshakeEnd();
  };
  socket.events.on('accept', () => numHandshakes++);
  socket.events.on('handshake', () => {
    numAccepted++;
    onHandshakeEnd();
  });
  // The allow-list has already reported the peers that it rejects.
  socket.events.on('handshake:error:auth', onRejected);
  for (const event of ['handshake:error:protocol', 'handshake:error:other'] as const) {
    socket.events.on(event, () => {
      onRejected();
      onStranger('no-keys');
    });
  }
  // A disconnect counts for a rejected connection first. If both other states have connections, it stays undecided.
  socket.events.on('disconnect', () => {
    if (numRejected > 0) {
      numRejected--;
    } else if (numHandshakes === 0) {
      onAcceptedClosed(1);
    } else if (numAccepted === 0) {
      onUnauthorizedClosed();
    } else {
      const onTimeout = (): void => {
        undecided.shift();
        onUnauthorizedClosed();
      };
      undecided.push(setTimeout(onTimeout, HANDSHAKE_MS).unref());
    }
  });
  return { onLast: (listener) => (onLast = listener) };
}
