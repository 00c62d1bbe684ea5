import { randomBytes } from 'node:crypto';
import { Router } from 'zeromq';

/** A client authenticates with a key pair (RFC 26), or with an unencrypted name and password (RFC 24). */
export type Mechanism = 'CURVE' | 'PLAIN';

/** Decides whether to accept a connection, from a 32-byte public key (CURVE) or a name and password (PLAIN). */
export type Decide = (credentials: readonly Buffer[]) => Promise<boolean>;

/** A set of sockets that share one authentication rule in the ZeroMQ Authentication Protocol (ZAP, RFC 27). */
export interface ZapDomain extends Disposable {
  readonly socketOptions: { readonly zapDomain: string; readonly zapEnforceDomain: true };
}

/** libzmq sends its authentication requests to this address. */
const ZAP_ADDRESS = 'inproc://zeromq.zap.01';
/** Each pending request holds a connection, so unauthorized peers must not be able to pile them up. */
const MAX_PENDING = 1_024;
const BIND_TIMEOUT_MS = 5_000;

/** libzmq has one ZAP handler for all sockets of a process. It runs here while at least one domain exists. */
const domains = new Map<string, { readonly mechanism: Mechanism; readonly decide: Decide }>();
let handler: Promise<Router> | null = null;

/**
 * Creates a domain for sockets that are bound after this call.
 *
 * It fails closed: libzmq accepts no connection without an answer, and the handler rejects connections to a disposed
 * domain.
 */
export async function zapDomain(mechanism: Mechanism, decide: Decide): Promise<ZapDomain> {
  const name = `circlet-${randomBytes(12).toString('hex')}`;
  domains.set(name, { mechanism, decide });
  handler ??= startHandler();
  try {
    await handler;
  } catch (error) {
    domains.delete(name);
    handler = null;
    throw error;
  }
  return {
    socketOptions: { zapDomain: name, zapEnforceDomain: true },
    [Symbol.dispose]() {
      domains.delete(name);
      if (domains.size > 0 || handler === null) return;
      void handler.then((socket) => socket.close());
      handler = null;
    },
  };
}

async function startHandler(): Promise<Router> {
  const socket = new Router({ linger: 0 });
  await bindWithRetry(socket);
  answerAll(socket).catch((error: unknown) => {
    // Closing the socket ends the loop with an error, as intended. Any other error is a bug.
    if (!socket.closed) throw error;
  });
  return socket;
}

/** A closed socket keeps its address until libzmq's reaper thread has released it. */
async function bindWithRetry(socket: Router): Promise<void> {
  const endMs = performance.now() + BIND_TIMEOUT_MS;
  for (;;) {
    try {
      socket.bindSync(ZAP_ADDRESS);
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE' || performance.now() > endMs) throw error;
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }
}

async function answerAll(socket: Router): Promise<void> {
  let numPending = 0;
  let lastSend: Promise<void> = Promise.resolve();
  for await (const parts of socket) {
    // RFC 27 defines the parts of a request and its reply. The two skipped here are the client's address and identity.
    const [client = '', delimiter = '', version = '', requestId = '', name = '', , , mechanismName, ...credentials] =
      parts;
    const answer = (isAdmitted: boolean): void => {
      // The reply ends with the status, and with an empty user id and empty metadata.
      const status = isAdmitted ? ['200', 'OK'] : ['400', 'no member'];
      // A socket allows one send at a time. A send fails if the client has left, which then needs no answer.
      lastSend = lastSend
        .then(() => socket.send([client, delimiter, version, requestId, ...status, '', '']))
        .catch(() => undefined);
    };
    const domain = domains.get(String(name));
    if (domain === undefined || String(mechanismName) !== domain.mechanism || numPending >= MAX_PENDING) {
      answer(false);
      continue;
    }
    numPending++;
    const settle = (isAdmitted: boolean): void => {
      numPending--;
      answer(isAdmitted);
    };
    domain.decide(credentials as Buffer[]).then(settle, () => settle(false));
  }
}
