import { hkdfSync } from 'node:crypto';
import { isInstance } from '@circlet/common/internal/realms';
import { type AeadMessage, type AeadResult, type Cipher, CIPHERS, fastestCipher, runAead, TAG_BYTES } from './aead.ts';
import { sendBuffers } from './frame-memory.ts';

// This file encrypts the messages between ranks (frames), each of which is a header and a chunk of a tensor. An
// encrypted frame has two parts. The first holds a prefix, the encrypted header and the authentication tag, and the
// second the encrypted payload. The prefix is authenticated but not encrypted. It holds the sender's rank (uint32), the
// header's length and the cipher's index (uint16), little-endian.
const PREFIX_BYTES = 8;

/** A key encrypts this many frames, at most 64 GiB, which is far below the limits of both ciphers. */
export const FRAMES_PER_KEY = 4_096;

/** The two parts of a ZeroMQ message. An encrypted frame's envelope is its prefix, header and tag. */
export type Parts = [envelope: Uint8Array, payload: Uint8Array];

/**
 * Protects the frames of one connection in the order they leave. Small frames are returned at once. Each frame must be in the
 * socket's queue before the next call, because the memory of frames that have left is used again.
 */
export type ProtectFrame = (
  header: Uint8Array,
  payload: Uint8Array,
  nextBuffer?: (bytes: number) => Buffer,
) => Parts | Promise<Parts>;

/** Decrypts the frames of one connection in order, large ones in place. It returns null for anything but the sender's next frame. */
export type DecryptFrame = (envelope: Uint8Array, payload: Uint8Array) => Promise<AeadResult | null>;

/** @param secret - It must belong to one direction of one connection, and must not be given to a second encryptor. */
export function frameEncryptor(secret: Uint8Array, rank: number, cipher: Cipher = fastestCipher()): ProtectFrame {
  const nextKeyAndNonce = keySchedule(secret);
  const ownBuffers = sendBuffers();
  return (header, payload, nextBuffer = ownBuffers) => {
    const prefix = Buffer.alloc(PREFIX_BYTES);
    prefix.writeUInt32LE(rank, 0);
    prefix.writeUInt16LE(header.length, 4);
    prefix.writeUInt16LE(CIPHERS.indexOf(cipher), 6);
    const partsOf = (result: AeadResult | null): Parts => {
      if (result === null) throw new Error('OpenSSL failed to encrypt a frame.');
      return [Buffer.concat([prefix, result.header, result.tag]), result.payload];
    };
    const { key, nonce } = nextKeyAndNonce(cipher);
    const message = { cipher, key, nonce, associatedData: prefix, header, payload, tag: null };
    const result = runAead(message, () => nextBuffer(payload.length));
    return isInstance(result, Promise) ? result.then(partsOf) : partsOf(result);
  };
}

/** The frame's number is not sent, so a replayed, reordered or missing frame makes the tag wrong. */
export function frameDecryptor(secret: Uint8Array): DecryptFrame {
  const nextKeyAndNonce = keySchedule(secret);
  return async (envelope, payload) => {
    const cipher = senderOf(envelope) === null ? undefined : CIPHERS[viewOf(envelope).getUint16(6, true)];
    if (cipher === undefined) return null;
    const { key, nonce } = nextKeyAndNonce(cipher);
    const [associatedData, header] = [envelope.subarray(0, PREFIX_BYTES), envelope.subarray(PREFIX_BYTES, -TAG_BYTES)];
    const message = { cipher, key, nonce, associatedData, header, payload, tag: envelope.subarray(-TAG_BYTES) };
    return await runAead(message, () => Buffer.from(payload.buffer, payload.byteOffset, payload.length));
  };
}

/** Returns the rank that an encrypted frame claims to come from, or null if `envelope` is malformed. */
export function senderOf(envelope: Uint8Array): number | null {
  const headerBytes = envelope.length - PREFIX_BYTES - TAG_BYTES;
  const prefix = viewOf(envelope);
  return headerBytes >= 0 && prefix.getUint16(4, true) === headerBytes ? prefix.getUint32(0, true) : null;
}

function viewOf(envelope: Uint8Array): DataView {
  return new DataView(envelope.buffer, envelope.byteOffset, envelope.length);
}

/** Returns the key and nonce of each frame in turn. The nonce is the frame's number, and no key serves two ciphers. */
function keySchedule(secret: Uint8Array): (cipher: Cipher) => Pick<AeadMessage, 'key' | 'nonce'> {
  let count = 0;
  let current = { purpose: '', key: Buffer.alloc(0) };
  return (cipher) => {
    const purpose = `${cipher} from frame ${count - (count % FRAMES_PER_KEY)}`;
    if (purpose !== current.purpose)
      current = { purpose, key: Buffer.from(hkdfSync('sha256', secret, '', purpose, 32)) };
    const nonce = Buffer.alloc(12);
    nonce.writeBigUInt64LE(BigInt(count++));
    return { key: current.key, nonce };
  };
}
