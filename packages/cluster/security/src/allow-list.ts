import { timingSafeEqual } from 'node:crypto';
import { commonSecret, isPublicKey, type KeyPair } from './keys.ts';
import { encodeZ85 } from './z85.ts';
import { zapDomain, type ZapDomain } from './zap.ts';

// ZeroMQ's authentication protocol (ZAP) asks a callback whether to accept a client, which is known by its public key,
// written as Z85 text. On an encrypted (CURVE) socket, the handshake proves that it owns the key. On an unencrypted
// (PLAIN) one, its password does: the Diffie–Hellman secret that only it and the server can derive.

/** Z85 writes 4 bytes as 5 characters, so a 32-byte secret or key takes 40. */
const PASSWORD_CHARACTERS = 40;
/** A client's user name is its public key, which has this length, optionally followed by a connection number. */
const KEY_CHARACTERS = 40;

/** Decides, by the public key that a client has proven to own, whether its connection is accepted. */
export type Admit = (publicKey: string) => boolean | Promise<boolean>;

/** Controls which clients may connect to the sockets that use its `socketOptions`. */
export interface AllowList extends Disposable {
  readonly socketOptions: ZapDomain['socketOptions'] &
    ({ readonly curveServer: true } | { readonly plainServer: true });
}

/** Creates an allow-list for CURVE sockets, which encrypt their connections. Bind them after this call. */
export async function allowList(admit: Admit): Promise<AllowList> {
  const domain = await zapDomain('CURVE', async ([key]) => await admit(encodeZ85(key as Buffer)));
  return { ...domain, socketOptions: { curveServer: true, ...domain.socketOptions } };
}

export interface PasswordListOptions {
  /** The server's key pair. */
  readonly keys: KeyPair;
  readonly admit: Admit;
  /** Called when a client is rejected for a wrong password, or for reusing a single-use one. */
  readonly onUnproven: () => void;
  /** Accepts each password for one connection only. Clients then number their connections. Default: false. */
  readonly isSingleUse?: boolean;
}

/**
 * Creates an allow-list for unencrypted sockets, whose clients prove their key with a password. Nothing that a client
 * sends is queued before that. An eavesdropper learns the password, and unless it is single-use can connect with it
 * while the keys are in use.
 */
export async function passwordList({ keys, admit, onUnproven, isSingleUse }: PasswordListOptions): Promise<AllowList> {
  const spentSingleUseNames = new Set<string>();
  const domain = await zapDomain('PLAIN', async ([user, password]) => {
    const name = String(user);
    // Wrong passwords are rejected before `admit`, which may wait until the members of the process group are known.
    if (!isValidPassword(name, String(password), keys)) {
      onUnproven();
      return false;
    }
    if (!(await admit(name.slice(0, KEY_CHARACTERS)))) return false;
    if (spentSingleUseNames.has(name)) {
      onUnproven();
      return false;
    }
    if (isSingleUse === true) spentSingleUseNames.add(name);
    return true;
  });
  return { ...domain, socketOptions: { plainServer: true, ...domain.socketOptions } };
}

/**
 * Returns the options of a socket that connects to one with a `passwordList`.
 *
 * @param connection - A number that makes the password differ from those of the client's other connections.
 */
export function passwordOptions(
  localKeys: KeyPair,
  serverKey: string,
  connection?: number,
): { plainUsername: string; plainPassword: string } {
  const name = `${localKeys.publicKey}${connection ?? ''}`;
  return {
    plainUsername: name,
    plainPassword: encodeZ85(commonSecret(localKeys, serverKey, passwordPurpose(name, serverKey))),
  };
}

function isValidPassword(name: string, password: string, localKeys: KeyPair): boolean {
  const publicKey = name.slice(0, KEY_CHARACTERS);
  if (!isPublicKey(publicKey)) return false;
  try {
    const expected = commonSecret(localKeys, publicKey, passwordPurpose(name, localKeys.publicKey));
    const received = Buffer.from(password);
    return received.length === PASSWORD_CHARACTERS && timingSafeEqual(received, Buffer.from(encodeZ85(expected)));
  } catch {
    // The key is a point of small order (RFC 7748, section 6.1), which no real key pair has.
    return false;
  }
}

/** The password depends on the direction, so a server cannot use it to connect back to its client. */
function passwordPurpose(client: string, server: string): string[] {
  return ['circlet connection', client, server];
}
