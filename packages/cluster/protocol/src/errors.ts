import { CircletError } from '@circlet/common';

/** The base class of this package's errors. docs/reference/errors.md has the remedy for each code. */
export abstract class ProtocolError extends CircletError {
  abstract override readonly code: `CIRCLET_PROTOCOL_${string}`;
}

/** The peer uses another version of the protocol. */
export class ProtocolVersionError extends ProtocolError {
  readonly code = 'CIRCLET_PROTOCOL_VERSION';
  readonly received: number;

  constructor(received: number, expected: number) {
    super(`expected protocol version ${expected}, got ${received}; run the same release of circlet on all hosts`);
    this.received = received;
  }
}

/** The received bytes are not a valid message. */
export class ProtocolMessageError extends ProtocolError {
  readonly code = 'CIRCLET_PROTOCOL_MESSAGE';

  constructor(problem: string, options?: ErrorOptions) {
    super(`${problem}; is something else talking to this port?`, options);
  }
}

/** An outgoing message has a value that its field's type cannot hold, which is a bug in the sender. */
export class ProtocolBodyError extends ProtocolError {
  readonly code = 'CIRCLET_PROTOCOL_BODY';

  constructor(kind: string, problem: string) {
    super(`cannot send a '${kind}' message: ${problem}`);
  }
}
