import { createCipheriv, createDecipheriv } from 'node:crypto';

const COUNTER_BYTES = 8;
const TAG_BYTES = 16;

/**
 * A frame is one message between two ranks: a header and a payload of tensor data. A seal follows the header and
 * authenticates both. It consists of the frame's number on its connection and a GMAC tag.
 */
export const SEAL_BYTES: number = COUNTER_BYTES + TAG_BYTES;

/** Authenticates the outgoing frames of one connection, in order. */
export interface FrameSealer {
  /** Returns the header with its seal appended. */
  seal(header: Uint8Array, payload: Uint8Array): Uint8Array;
}

/** Verifies the seals of one connection's incoming frames. */
export interface SealInspector {
  /**
   * Returns `next` for the expected frame, and `lost` for a valid frame whose predecessors are missing. Forged and
   * replayed frames do not change the state.
   */
  inspect(sealed: Uint8Array, payload: Uint8Array): 'next' | 'forged' | 'replayed' | 'lost';
}

/**
 * Returns a sealer that uses GMAC with AES-256 (NIST SP 800-38D), by far the fastest MAC in Node
 * (docs/contribute/design-notes.md). The frame's number is the nonce, so a key must serve only one direction of one connection.
 * Derive it with `commonSecret` from key pairs that are new for every process group.
 */
export function frameSealer(key: Uint8Array): FrameSealer {
  let counter = 0n;
  return {
    seal(header, payload) {
      const nonce = nonceOf(counter++);
      const mac = createCipheriv('aes-256-gcm', key, nonce, { authTagLength: TAG_BYTES });
      mac.setAAD(header);
      mac.setAAD(payload);
      mac.final();
      return Buffer.concat([header, nonce.subarray(0, COUNTER_BYTES), mac.getAuthTag()]);
    },
  };
}

/** @param key - The key of the sealer at the other end. */
export function sealInspector(key: Uint8Array): SealInspector {
  let expected = 0n;
  return {
    inspect(sealed, payload) {
      const counterAt = sealed.length - SEAL_BYTES;
      if (counterAt < 0) return 'forged';
      const counter = Buffer.from(sealed.buffer, sealed.byteOffset + counterAt, COUNTER_BYTES).readBigUInt64LE();
      const mac = createDecipheriv('aes-256-gcm', key, nonceOf(counter), { authTagLength: TAG_BYTES });
      mac.setAuthTag(sealed.subarray(counterAt + COUNTER_BYTES));
      mac.setAAD(sealed.subarray(0, counterAt));
      mac.setAAD(payload);
      try {
        mac.final();
      } catch {
        return 'forged';
      }
      if (counter < expected) return 'replayed';
      if (counter > expected) return 'lost';
      expected++;
      return 'next';
    },
  };
}

/** Returns a header without its seal. */
export function unsealed(header: Uint8Array): Uint8Array {
  return header.subarray(0, Math.max(0, header.length - SEAL_BYTES));
}

function nonceOf(counter: bigint): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeBigUInt64LE(counter);
  return nonce;
}
