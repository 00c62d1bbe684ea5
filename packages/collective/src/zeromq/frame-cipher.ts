import { hkdfSync } from 'node:crypto';
import { type GcmMessage, type GcmResult, runGcm, TAG_BYTES } from './aes-gcm.ts';

// An encrypted frame has two parts: the prefix, the encrypted header and the tag; then the encrypted payload.
// The prefix is associated data. It holds the sender's rank and the header's length, as little-endian uint32.
const PREFIX_BYTES = 8;

/** A key encrypts this many frames, at most 64 GiB, which is far below AES-GCM's limits. */
export const FRAMES_PER_KEY = 4_096;

/** The two parts of a ZeroMQ message. */
export type Parts = [head: Uint8Array, payload: Uint8Array];

/** Protects the frames of one connection in the order they leave. Small frames are returned at once. */
export type ProtectFrame = (header: Uint8Array, payload: Uint8Array) => Parts | Promise<Parts>;

/** Decrypts the frames of one connection in order. It returns null for anything but the sender's next frame. */
export type DecryptFrame = (head: Uint8Array, payload: Uint8Array) => Promise<GcmResult | null>;

/** @param secret - It must belong to one direction of one connection, and must not be given to a second encryptor. */
export function frameEncryptor(secret: Uint8Array, rank: number): ProtectFrame {
  const next = keySchedule(secret);
  return (header, payload) => {
    const prefix = Buffer.alloc(PREFIX_BYTES);
    prefix.writeUInt32LE(rank, 0);
    prefix.writeUInt32LE(header.length, 4);
    const partsOf = (result: GcmResult | null): Parts => {
      if (result === null) throw new Error('OpenSSL failed to encrypt a frame.');
      return [Buffer.concat([prefix, result.header, result.tag]), result.payload];
    };
    const result = runGcm({ ...next(), associatedData: prefix, header, payload, tag: null });
    return result instanceof Promise ? result.then(partsOf) : partsOf(result);
  };
}

/** The frame's number is not sent, so a replayed, reordered or missing frame makes the tag wrong. */
export function frameDecryptor(secret: Uint8Array): DecryptFrame {
  const next = keySchedule(secret);
  return async (head, payload) => {
    if (senderOf(head) === null) return null;
    const [associatedData, header] = [head.subarray(0, PREFIX_BYTES), head.subarray(PREFIX_BYTES, -TAG_BYTES)];
    return await runGcm({ ...next(), associatedData, header, payload, tag: head.subarray(-TAG_BYTES) });
  };
}

/** Returns the rank that an encrypted frame claims to come from, or null if `head` is malformed. */
export function senderOf(head: Uint8Array): number | null {
  const headerBytes = head.length - PREFIX_BYTES - TAG_BYTES;
  const prefix = new DataView(head.buffer, head.byteOffset, head.length);
  return headerBytes >= 0 && prefix.getUint32(4, true) === headerBytes ? prefix.getUint32(0, true) : null;
}

/** Returns the key and nonce of each frame in turn. The nonce is the frame's number. */
function keySchedule(secret: Uint8Array): () => Pick<GcmMessage, 'key' | 'nonce'> {
  let count = 0;
  let key = Buffer.alloc(0);
  return () => {
    if (count % FRAMES_PER_KEY === 0) key = Buffer.from(hkdfSync('sha256', secret, '', `from frame ${count}`, 32));
    const nonce = Buffer.alloc(12);
    nonce.writeBigUInt64LE(BigInt(count++));
    return { key, nonce };
  };
}
