/** Holds unacknowledged control messages, to resend them after a reconnection or a coordinator failover. */
export interface Outbox {
  /** Encodes a message with the next sequence number, and keeps it. */
  add(encode: (sequence: number) => Uint8Array): KeptMessage;
  /** Drops the messages up to this sequence number. */
  heard(sequence: number): void;
  /** The unacknowledged messages, oldest first. */
  readonly kept: readonly KeptMessage[];
}

export interface KeptMessage {
  /** Sequence numbers start at 1. */
  readonly sequence: number;
  readonly bytes: Uint8Array;
}

export function outbox(): Outbox {
  let last = 0;
  let kept: KeptMessage[] = [];
  return {
    add(encode) {
      const sequence = ++last;
      const message = { sequence, bytes: encode(sequence) };
      kept.push(message);
      return message;
    },
    heard(sequence) {
      kept = kept.filter((message) => message.sequence > sequence);
    },
    get kept() {
      return kept;
    },
  };
}
