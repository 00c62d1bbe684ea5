import { encodeJoinToken, type JoinToken } from './join-token.ts';
import { type KeyPair, newKeyPair } from './keys.ts';

/** A job's secret keys, with which any process can act as its coordinator. */
export interface JobKeys {
  /** The key pair of the control socket. */
  readonly coordinator: KeyPair;
  /** The key pair with which admitted workers reconnect. */
  readonly member: KeyPair;
}

export function newJobKeys(): JobKeys {
  return { coordinator: newKeyPair(), member: newKeyPair() };
}

export interface TokenMintOptions {
  readonly mode: JoinToken['mode'];
  readonly keys: JobKeys;
  readonly validMs: number;
  readonly nowMs: () => number;
  /** The tokens that an earlier coordinator of this job issued. They stay valid. */
  readonly minted?: readonly MintedToken[];
  /** Called with all known tokens whenever a new one is created, before it is handed out. */
  readonly onMint?: (minted: readonly MintedToken[]) => void;
}

/** The public part of an issued token, by which it is recognized. */
export interface MintedToken {
  readonly publicKey: string;
  readonly expiresAtMs: number;
}

/** Issues join tokens, the secrets with which workers join a job, and recognizes them by their public keys. */
export interface TokenMint {
  /** Returns a token that is valid for at least half of `validMs`. It reuses the previous one if it can. */
  current(): string;
  /** Returns a token that never expires, with which an admitted worker can rejoin. */
  forMember(): string;
  /** Decides whether the proven owner of a public key may connect now. */
  admits(publicKey: string): 'admitted' | 'expired-token' | 'unknown-key';
}

/** The largest time that a Date can hold. */
const NEVER_MS = 8.64e15;
/** Expired tokens are remembered, so that their holders get a more helpful message than unknown peers. */
const MAX_REMEMBERED_TOKENS = 1_000;

export function tokenMint(options: TokenMintOptions): TokenMint {
  const { mode, keys, validMs, nowMs, minted = [], onMint } = options;
  const coordinatorKey = keys.coordinator.publicKey;
  const expiryOf = new Map(minted.map(({ publicKey, expiresAtMs }) => [publicKey, expiresAtMs]));
  let last: { readonly text: string; readonly renewAtMs: number } | null = null;
  return {
    current() {
      const now = nowMs();
      if (last === null || now >= last.renewAtMs) {
        const joinKeys = newKeyPair();
        const expiresAtMs = now + validMs;
        expiryOf.set(joinKeys.publicKey, expiresAtMs);
        const [oldest] = expiryOf.keys();
        if (expiryOf.size > MAX_REMEMBERED_TOKENS && oldest !== undefined) expiryOf.delete(oldest);
        onMint?.([...expiryOf].map(([publicKey, expiresAtMs]) => ({ publicKey, expiresAtMs })));
        const text = encodeJoinToken({ mode, expiresAtMs, coordinatorKey, joinKeys });
        last = { text, renewAtMs: now + validMs / 2 };
      }
      return last.text;
    },
    forMember() {
      return encodeJoinToken({ mode, expiresAtMs: NEVER_MS, coordinatorKey, joinKeys: keys.member });
    },
    admits(publicKey) {
      if (publicKey === keys.member.publicKey) return 'admitted';
      const expiresAtMs = expiryOf.get(publicKey);
      if (expiresAtMs === undefined) return 'unknown-key';
      return nowMs() < expiresAtMs ? 'admitted' : 'expired-token';
    },
  };
}
