import { createHash } from 'node:crypto';
import { JoinTokenError } from './errors.ts';
import { KEY_BYTES, type KeyPair } from './keys.ts';
import { SECURITY_MODES, type SecurityMode } from './mode.ts';
import { decodeZ85, encodeZ85 } from './z85.ts';

/** The secret that a worker needs to join a job. */
export interface JoinToken {
  readonly mode: Exclude<SecurityMode, 'plain'>;
  /** The expiry, in milliseconds since 1970. Later connections are rejected, and existing ones stay open. */
  readonly expiresAtMs: number;
  /** The public key by which the worker authenticates the job's coordinator. */
  readonly coordinatorKey: string;
  /** The key pair by which the coordinator authenticates the token's holder. */
  readonly joinKeys: KeyPair;
}

const PREFIX = 'circlet1-';
const CHECK_BYTES = 4;
const EXPIRY_OFFSET = 1;
const EXPIRY_BYTES = 6;
const KEYS_OFFSET = EXPIRY_OFFSET + EXPIRY_BYTES;
const BODY_BYTES = KEYS_OFFSET + 3 * KEY_BYTES;

/** Encodes a token as one word of 152 characters: the mode, the expiry in seconds, the three keys and a checksum. */
export function encodeJoinToken({ mode, expiresAtMs, coordinatorKey, joinKeys }: JoinToken): string {
  const body = Buffer.alloc(BODY_BYTES);
  body.writeUInt8(SECURITY_MODES.indexOf(mode), 0);
  body.writeUIntBE(Math.floor(expiresAtMs / 1000), EXPIRY_OFFSET, EXPIRY_BYTES);
  [coordinatorKey, joinKeys.publicKey, joinKeys.secretKey].forEach((key, index) =>
    body.set(decodeZ85(key) ?? [], KEYS_OFFSET + index * KEY_BYTES),
  );
  return `${PREFIX}${Buffer.concat([body, checksum(body)]).toString('base64url')}`;
}

/** Decodes a token, ignoring white space around it. @throws JoinTokenError */
export function decodeJoinToken(text: string): JoinToken {
  const word = text.trim();
  if (!word.startsWith(PREFIX)) {
    throw new JoinTokenError(`expected a join token that begins with ${PREFIX}, got ${word.length} other characters`);
  }
  const bytes = Buffer.from(word.slice(PREFIX.length), 'base64url');
  const body = bytes.subarray(0, BODY_BYTES);
  const mode = SECURITY_MODES[body[0] ?? 0];
  const isIntact = bytes.length === BODY_BYTES + CHECK_BYTES && checksum(body).equals(bytes.subarray(BODY_BYTES));
  if (!isIntact || mode === undefined || mode === 'plain') {
    throw new JoinTokenError(`expected a whole join token, got ${word.length} characters that are damaged`);
  }
  const key = (index: number): string =>
    encodeZ85(body.subarray(KEYS_OFFSET + index * KEY_BYTES, KEYS_OFFSET + (index + 1) * KEY_BYTES));
  return {
    mode,
    expiresAtMs: 1000 * body.readUIntBE(EXPIRY_OFFSET, EXPIRY_BYTES),
    coordinatorKey: key(0),
    joinKeys: { publicKey: key(1), secretKey: key(2) },
  };
}

function checksum(body: Uint8Array): Buffer {
  return createHash('sha256').update(body).digest().subarray(0, CHECK_BYTES);
}
