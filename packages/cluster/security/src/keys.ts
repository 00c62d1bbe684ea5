import { createPrivateKey, createPublicKey, diffieHellman, hkdfSync } from 'node:crypto';
import { curveKeyPair } from 'zeromq';
import { decodeZ85 } from './z85.ts';

/** A Curve25519 key pair in ZeroMQ's Z85 encoding, with 40 characters for each key. */
export interface KeyPair {
  readonly publicKey: string;
  readonly secretKey: string;
}

export const KEY_BYTES = 32;

export function newKeyPair(): KeyPair {
  return curveKeyPair();
}

/** Whether a text is a public key. */
export function isPublicKey(text: string): boolean {
  return text.length === 40 && decodeZ85(text) !== null;
}

/**
 * Derives a 32-byte secret that only the owners of two key pairs share. It applies X25519 (RFC 7748) and then HKDF with
 * SHA-256 (RFC 5869), so that each `purpose` gets a different secret.
 */
export function commonSecret(localKeys: KeyPair, peerKey: string, purpose: readonly (string | number)[]): Buffer {
  return Buffer.from(hkdfSync('sha256', sharedPoint(localKeys, peerKey), '', JSON.stringify(purpose), KEY_BYTES));
}

/**
 * Caches X25519 results by local key pair and peer key. All connections between two ranks need the same one, and
 * computing it is the slowest part of forming a group. Unauthorized peers add entries too, so the oldest are evicted.
 */
const points = new WeakMap<KeyPair, Map<string, Buffer>>();
const MAX_POINTS = 1_024;

function sharedPoint(localKeys: KeyPair, peerKey: string): Buffer {
  const cache = points.get(localKeys) ?? new Map<string, Buffer>();
  points.set(localKeys, cache);
  const point = cache.get(peerKey) ?? x25519(localKeys, peerKey);
  cache.set(peerKey, point);
  const [oldest] = cache.keys();
  if (cache.size > MAX_POINTS && oldest !== undefined) cache.delete(oldest);
  return point;
}

function x25519(localKeys: KeyPair, peerKey: string): Buffer {
  const jwk = { kty: 'OKP', crv: 'X25519' };
  const privateKey = createPrivateKey({
    format: 'jwk',
    key: { ...jwk, x: base64url(localKeys.publicKey), d: base64url(localKeys.secretKey) },
  });
  const publicKey = createPublicKey({ format: 'jwk', key: { ...jwk, x: base64url(peerKey) } });
  return diffieHellman({ privateKey, publicKey });
}

function base64url(key: string): string {
  return decodeZ85(key)?.toString('base64url') ?? '';
}
