import { timingSafeEqual } from 'node:crypto';
import { commonSecret, isPublicKey, type KeyPair } from './keys.ts';
import { encodeZ85 } from './z85.ts';
import { zapDomain, type ZapDomain } from './zap.ts';

/** A user name is a public key of this length, which a connection's number may follow. */
const KEY_CHARACTERS = 40;

/** Decides, by the public key that a client has proven to own, whether its connection is accepted. */
export type Admit = (publicKey: string) => boolean | Promise<boolean>;

/** Of the sockets that accept connections by one list. */
export interface AllowList extends Disposable {
  readonly socketOptions: ZapDomain['socketOptions'] &
    ({ readonly curveServer: true } | { readonly plainServer: true });
}

/** A list for sockets that are bound after this call, have a secret key and encrypt their connections. */
export async function allowList(admit: Admit): Promise<AllowList> {
  const domain = await zapDomain('CURVE', async ([key]) => await admit(encodeZ85(key as Buffer)));
  return { ...domain, socketOptions: { curveServer: true, ...domain.socketOptions } };
}

export interface PasswordListOptions {
  /** Of whoever listens. */
  readonly keys: KeyPair;
  readonly admit: Admit;
  /** Somebody has no key pair, or has not been told the public key of this one. He was turned away. */
  readonly onUnproven: () => void;
  /** Accepts each password for one connection only. Clients then number their connections. Default: false. */
  readonly isSingleUse?: boolean;
}

/**
 * The same for connections that are not encrypted: clients prove their key by a password (`passwordOptions`). Nothing that they send
 * is kept before. Whoever reads along learns the password. Unless it is single-use, they can connect with it while the keys are in use.
 */
export async function passwordList({ keys, admit, onUnproven, isSingleUse }: PasswordListOptions): Promise<AllowList> {
  const used = new Set<string>();
  const domain = await zapDomain('PLAIN', async ([user, password]) => {
    const name = String(user);
    // At once, so that strangers do not wait among members until it is known who these are.
    if (isProven(name, String(password), keys)) {
      if (!(await admit(name.slice(0, KEY_CHARACTERS)))) return false;
      const isReused = used.has(name);
      if (isSingleUse === true) used.add(name);
      if (!isReused) return true;
    }
    onUnproven();
    return false;
  });
  return { ...domain, socketOptions: { plainServer: true, ...domain.socketOptions } };
}

/**
 * Options of a socket that connects to one with a `passwordList`.
 *
 * @param connection - A number that makes the password differ from those of the client's other connections.
 */
export function passwordOptions(
  own: KeyPair,
  serverKey: string,
  connection?: number,
): { plainUsername: string; plainPassword: string } {
  const name = `${own.publicKey}${connection ?? ''}`;
  return {
    plainUsername: name,
    plainPassword: encodeZ85(commonSecret(own, serverKey, passwordPurpose(name, serverKey))),
  };
}

function isProven(name: string, password: string, own: KeyPair): boolean {
  const publicKey = name.slice(0, KEY_CHARACTERS);
  if (!isPublicKey(publicKey)) return false;
  try {
    const expected = commonSecret(own, publicKey, passwordPurpose(name, own.publicKey));
    const given = Buffer.from(password);
    return given.length === 40 && timingSafeEqual(given, Buffer.from(encodeZ85(expected)));
  } catch {
    // A point of small order (RFC 7748, section 6.1): no key pair has it.
    return false;
  }
}

/** Of one direction: a server that is told a password cannot come back with it. */
function passwordPurpose(client: string, server: string): string[] {
  return ['circlet connection', client, server];
}
