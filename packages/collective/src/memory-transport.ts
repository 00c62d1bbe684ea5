import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { Edge, Frame, Transport } from './edge.ts';
import { GroupAbortedError } from './errors.ts';
import type { Group } from './group.ts';
import { Inbox } from './inbox.ts';
import { GROUP_OPTIONS, ringGroup, type RingGroupOptions } from './ring-group.ts';
import { wrap } from './segments.ts';

/** Each rank has two independent queues of collective ops, so that small ops need not wait behind large ones. */
type Lane = 'bulk' | 'urgent';

/** Returns process groups for tests, whose ranks all live in this process and are connected by queues. */
export function memoryGroups(size: number, options: RingGroupOptions): Group[] {
  warnOfUnknownOptions('memoryGroups', options, { ...GROUP_OPTIONS, hosts: true, plan: true, sharedMemory: true });
  return memoryTransports(size).map((transport) => ringGroup(transport, options));
}

export interface MemoryTransport extends Transport {
  /** Stops this rank without an ABORT message, like a killed process. Its neighbors notice the loss. */
  vanish(): void;
}

/** Returns one transport for each of `size` ranks that live in this process and pass their messages through queues. */
export function memoryTransports(size: number): MemoryTransport[] {
  /** Each rank has an inbox for each source, which is a lane of the ring or a lane of one peer. */
  const inboxes = Array.from({ length: size }, () => new Map<string, Inbox>());
  const lostListeners: ((peer: number) => void)[] = new Array<(peer: number) => void>(size).fill(() => undefined);
  const noteListeners = new Map<number, (note: string) => void>();
  const postListeners = new Map<number, (frame: Frame) => void>();
  const failures = Array.from({ length: size }, () => new AbortController());
  const signalOf = (rank: number): AbortSignal => (failures[rank] as AbortController).signal;

  const inboxOf = (rank: number, source: string): Inbox => {
    const rankInboxes = inboxes[rank] as Map<string, Inbox>;
    const inbox = rankInboxes.get(source) ?? new Inbox();
    rankInboxes.set(source, inbox);
    if (signalOf(rank).aborted) inbox.fail(signalOf(rank).reason as Error);
    return inbox;
  };

  const failRank = (rank: number, error: Error): void => {
    if (signalOf(rank).aborted) return;
    failures[rank]?.abort(error);
    inboxes[rank]?.forEach((inbox) => inbox.fail(error));
    const origin = error instanceof GroupAbortedError ? error.origin : rank;
    const reason = error instanceof GroupAbortedError ? error.reason : error.message;
    const successor = wrap(rank + 1, size);
    // The successor learns of the failure later, as it would over a network.
    setImmediate(() => failRank(successor, new GroupAbortedError(origin, reason)));
  };

  /** Returns a connection that sends to `receiverInbox` of `receiver`, and receives from `ownInbox` of `rank`. */
  const edge = (rank: number, receiver: number, receiverInbox: string, ownInbox: string): Edge => ({
    send(header, payload) {
      // The payload is copied late, as by a network card, which exposes an algorithm that overwrites it too early.
      setImmediate(() => {
        if (signalOf(rank).aborted) return;
        const copy = payload.slice();
        // Freed payloads become NaN, which exposes any use after `free`.
        inboxOf(receiver, receiverInbox).put({ header, payload: copy, free: () => copy.fill(0xff) });
      });
      return Promise.resolve();
    },
    receive: (sequence) => inboxOf(rank, ownInbox).take(sequence),
  });
  // A ring's inbox is named after its lane on both ends. A direct link's inbox also names the rank that sends to it.
  const onRing = (rank: number, lane: Lane): Edge => edge(rank, wrap(rank + 1, size), lane, lane);

  return Array.from({ length: size }, (_, rank) => ({
    rank,
    size,
    copiesPayloads: false,
    lanes: { bulk: onRing(rank, 'bulk'), urgent: onRing(rank, 'urgent') },
    direct: (lane, peer) => edge(rank, peer, `${lane} of ${rank}`, `${lane} of ${peer}`),
    signal: signalOf(rank),
    onPeerLost(listener) {
      lostListeners[rank] = listener;
    },
    sendNote: (note) => void setImmediate(() => noteListeners.get(wrap(rank + 1, size))?.(note)),
    onNote: (listener) => void noteListeners.set(rank, listener),
    post(peer, header, payload) {
      setImmediate(() => {
        if (signalOf(rank).aborted || signalOf(peer).aborted) return;
        const copy = new Uint8Array(payload);
        postListeners.get(peer)?.({ header, payload: copy, free: () => copy.fill(0xff) });
      });
      return Promise.resolve();
    },
    onPost: (listener) => void postListeners.set(rank, listener),
    hangUp: () => undefined,
    fail: (error) => failRank(rank, error),
    vanish() {
      failures[rank]?.abort(new Error('vanished'));
      for (const neighbour of new Set([wrap(rank - 1, size), wrap(rank + 1, size)])) {
        if (neighbour !== rank) setImmediate(() => lostListeners[neighbour]?.(rank));
      }
    },
    [Symbol.asyncDispose]: () => Promise.resolve(),
  }));
}
