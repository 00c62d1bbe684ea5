import { unlessAborted } from '@circlet/common/internal/waiting';
import type { ControlBodies, ControlKind } from '@circlet/protocol';

/** Pairs the coordinator's replies, by kind, with the code that awaits them. A reply may arrive before that. */
export interface PendingReplies {
  deliver<K extends ControlKind>(kind: K, body: ControlBodies[K]): void;
  /** Waits for the next message of a kind. It rejects when the connection ends or the signal is aborted. */
  expect<K extends ControlKind>(kind: K, signal?: AbortSignal): Promise<ControlBodies[K]>;
}

/** Creates an empty table of replies. When `ended` is aborted, all waits reject with its reason. */
export function pendingReplies(ended: AbortSignal): PendingReplies {
  const waiting = new Map<ControlKind, { resolve(body: never): void; reject(error: Error): void }>();
  const bodies = new Map<ControlKind, unknown>();
  ended.addEventListener('abort', () => {
    waiting.forEach(({ reject }) => reject(ended.reason as Error));
    waiting.clear();
  });
  return {
    deliver(kind, body) {
      const waiter = waiting.get(kind);
      waiting.delete(kind);
      if (waiter === undefined) bodies.set(kind, body);
      else waiter.resolve(body as never);
    },
    expect<K extends ControlKind>(kind: K, signal?: AbortSignal) {
      if (ended.aborted) return Promise.reject(ended.reason as Error);
      if (signal?.aborted === true) return Promise.reject(signal.reason as Error);
      if (!bodies.has(kind)) {
        const reply = new Promise<ControlBodies[K]>((resolve, reject) => waiting.set(kind, { resolve, reject }));
        return signal === undefined ? reply : unlessAborted(reply, signal);
      }
      const body = bodies.get(kind) as ControlBodies[K];
      bodies.delete(kind);
      return Promise.resolve(body);
    },
  };
}
