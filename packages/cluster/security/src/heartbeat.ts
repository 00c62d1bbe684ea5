import { HAS_TCP_TIMEOUTS } from '@circlet/common/internal';
import type { Socket } from 'zeromq';

/**
 * Returns the ZeroMQ socket options that close the connection to a stopped or unreachable peer. ZeroMQ's I/O thread
 * sends the heartbeats, so a busy event loop does not delay them.
 *
 * The options also remove the limit of the receive queue, because ZeroMQ stops reading a connection at that limit. A
 * heartbeat after the peer's death would then abort the process (`Assertion failed: !_io_error`, libzmq 4.3.5), and a
 * live peer's answers would go unread until it counted as dead. The protocol above must bound how much a peer sends.
 *
 * @param intervalMs - The time between two heartbeats.
 * @param timeoutMs - The connection closes after this long without any message.
 */
export function heartbeat(intervalMs: number, timeoutMs: number): HeartbeatOptions {
  return { heartbeatInterval: intervalMs, heartbeatTimeout: timeoutMs, receiveHighWaterMark: 0 };
}

/** Lets a socket's TCP connections last as long as its heartbeat timeout. Call it before it connects. */
export function surviveOutages(socket: Socket): void {
  if (!HAS_TCP_TIMEOUTS) return;
  // The heartbeats must be the first to give up.
  socket.tcpMaxRetransmitTimeout = Math.min(2 * socket.heartbeatTimeout, 2 ** 31 - 1);
}

export interface HeartbeatOptions {
  readonly heartbeatInterval: number;
  readonly heartbeatTimeout: number;
  readonly receiveHighWaterMark: 0;
}
