import { isInstance } from '@circlet/common/internal/realms';
import { encodeFrame, type FrameHeader, isIPv6Address } from '@circlet/protocol';
import { surviveOutages } from '@circlet/security/internal';
import { Push } from 'zeromq';
import type { ProtectFrame } from './frame-cipher.ts';
import { SEND_QUEUE_FRAMES } from './frame-memory.ts';
import { HEARTBEAT_MS } from './lane-sockets.ts';

/** The sending end of one connection between two ranks: a ZeroMQ PUSH socket, whose messages are called frames. */
export interface PushLane extends Disposable {
  connect(endpoint: string): void;
  onDisconnect(listener: () => void): void;
  /**
   * Resolves when the frame is queued, NOT when it has left. Calls are sent in order. If `signal` aborts before the
   * frame's turn, its payload is never read.
   */
  send(header: FrameHeader, payload: Uint8Array, signal?: AbortSignal): Promise<void>;
}

/** Opens a connection with `connect`, which resolves once the peer has accepted it. @throws ConnectError */
export type Dial = (peer: number, address: string, connect: (address: string) => Promise<void>) => Promise<void>;

export interface PushLaneOptions {
  /** Queued frames are still sent for this long after the socket is closed. */
  readonly lingerMs: number;
  /** A peer that answers no heartbeat for this long is lost. */
  readonly peerTimeoutMs: number;
  /** The socket options that authenticate this end to the other. */
  readonly keys: object;
  /** Adds an authentication tag to a frame or encrypts it, if the security mode asks for that. */
  readonly protect: ProtectFrame;
  /** Called for each frame that ZeroMQ has queued. */
  readonly onQueued: () => void;
  /**
   * A header that is sent once whenever the connection falls idle, like TCP's tail loss probe. In the mode `authenticated`, a
   * receiver drops a damaged frame, because a stranger may have sent it, and only the next frame's number shows the loss.
   */
  readonly probe?: FrameHeader | undefined;
}

const PROBE_AFTER_MS = 2_000;

export function pushLane({ lingerMs, peerTimeoutMs, keys, protect, onQueued, probe }: PushLaneOptions): PushLane {
  const socket = new Push({
    linger: lingerMs,
    sendHighWaterMark: SEND_QUEUE_FRAMES,
    // Frames for a peer that is not connected must not queue up and arrive late.
    immediate: true,
    // A broken connection has lost frames, so the group must fail instead of reconnecting.
    reconnectInterval: -1,
    heartbeatInterval: HEARTBEAT_MS,
    heartbeatTimeout: peerTimeoutMs,
    ...keys,
  });
  surviveOutages(socket);
  let previousSend: Promise<void> = Promise.resolve();
  const send: PushLane['send'] = (header, payload, signal) => {
    // A ZeroMQ socket takes one pending send at a time; a second call would throw EBUSY.
    const sent = previousSend.then(() => {
      signal?.throwIfAborted();
      const parts = protect(encodeFrame(header), payload);
      // A small frame is queued at once, so that a failing rank's ABORT message leaves before the socket closes.
      if (!isInstance(parts, Promise)) return socket.send(parts);
      // After an abort the caller may have overwritten the payload while it was being encrypted.
      return parts.then((ready) => {
        signal?.throwIfAborted();
        return socket.send(ready);
      });
    });
    previousSend = sent.then(onQueued, () => undefined);
    return sent;
  };
  let probeTimer: NodeJS.Timeout | undefined;
  const probeWhenIdle = (header: FrameHeader): void => {
    // A connection that cannot send is reported by its other frames, or by its heartbeats.
    probeTimer ??= setTimeout(
      () => void send(header, new Uint8Array(0)).catch(() => undefined),
      PROBE_AFTER_MS,
    ).unref();
    probeTimer.refresh();
  };
  return {
    connect(endpoint) {
      socket.ipv6 = isIPv6Address(endpoint);
      socket.connect(endpoint);
    },
    onDisconnect: (listener) => void socket.events.on('disconnect', listener),
    send(header, payload, signal) {
      if (probe !== undefined) probeWhenIdle(probe);
      return send(header, payload, signal);
    },
    [Symbol.dispose]() {
      clearTimeout(probeTimer);
      socket.close();
    },
  };
}
