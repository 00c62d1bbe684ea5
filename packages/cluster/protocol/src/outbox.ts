/** A worker or a task waits this long before it reconnects. */
export const RECONNECT_MS = 100;

/** Holds the unacknowledged messages of a worker or a task, to resend them after a reconnection or a failover. */
export interface Outbox {
  /** Encodes a message with the next sequence number, and keeps it. */
  add(encode: (sequence: number) => Uint8Array): PendingMessage;
  /** Drops the messages up to this sequence number. */
  acknowledge(sequence: number): void;
  /** The unacknowledged messages, oldest first. */
  readonly pending: readonly PendingMessage[];
}

export interface PendingMessage {
  /** Sequence numbers start at 1. */
  readonly sequence: number;
  readonly bytes: Uint8Array;
}

export function outbox(): Outbox {
  let last = 0;
  let pending: PendingMessage[] = [];
  return {
    add(encode) {
      const sequence = ++last;
      const message = { sequence, bytes: encode(sequence) };
      pending.push(message);
      return message;
    },
    acknowledge(sequence) {
      pending = pending.filter((message) => message.sequence > sequence);
    },
    get pending() {
      return pending;
    },
  };
}
