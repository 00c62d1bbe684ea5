import { type CipherGCM, createCipheriv, createDecipheriv, type DecipherGCM } from 'node:crypto';
import koffi from 'koffi';

export const TAG_BYTES = 16;
/** From this size on, a payload is worth the trip to a pool thread. */
export const POOLED_FROM_BYTES = 131_072;

/** One AES-256-GCM message. Its text is the header followed by the payload. */
export interface GcmMessage {
  readonly key: Uint8Array;
  /** 12 bytes that are never used twice with one key. */
  readonly nonce: Uint8Array;
  readonly associatedData: Uint8Array;
  readonly header: Uint8Array;
  readonly payload: Uint8Array;
  /** The tag to check when decrypting, or null to encrypt. */
  readonly tag: Uint8Array | null;
}

export interface GcmResult {
  readonly header: Buffer;
  readonly payload: Buffer;
  readonly tag: Uint8Array;
}

/**
 * Encrypts or decrypts a message, and returns null if its tag is wrong. A small message is done at once. A large one goes to a pool
 * thread, and is decrypted in place.
 */
export function runGcm(message: GcmMessage): GcmResult | null | Promise<GcmResult | null> {
  const pooled = message.payload.length >= POOLED_FROM_BYTES ? (pooledGcm ??= loadPooledGcm()) : false;
  return pooled === false ? nodeGcm(message) : pooled(message);
}

/** The same through `node:crypto`, which blocks the event loop and copies its output. */
export function nodeGcm({ key, nonce, associatedData, header, payload, tag }: GcmMessage): GcmResult | null {
  const create = tag === null ? createCipheriv : createDecipheriv;
  const cipher = create('aes-256-gcm', key, nonce) as CipherGCM & DecipherGCM;
  if (tag !== null) cipher.setAuthTag(tag);
  cipher.setAAD(associatedData);
  const texts = { header: cipher.update(header), payload: cipher.update(payload) };
  try {
    cipher.final();
  } catch {
    return null;
  }
  return { ...texts, tag: tag ?? cipher.getAuthTag() };
}

type PooledGcm = (message: GcmMessage) => Promise<GcmResult | null>;

let pooledGcm: PooledGcm | false | undefined;

/** The commands of EVP_CIPHER_CTX_ctrl, from openssl/evp.h. */
const GET_TAG = 0x10;
const SET_TAG = 0x11;

/** Binds the OpenSSL inside Node, which exports its functions for add-ons. Returns false for a Node that does not. */
function loadPooledGcm(): PooledGcm | false {
  try {
    const node = koffi.load(null);
    const aes256Gcm: unknown = node.func('void *EVP_aes_256_gcm()')();
    const create = node.func('void *EVP_CIPHER_CTX_new()');
    const free = node.func('void EVP_CIPHER_CTX_free(void *ctx)');
    const init = node.func('int EVP_CipherInit_ex(void *ctx, void *type, void *engine, void *key, void *iv, int enc)');
    const update = node.func('int EVP_CipherUpdate(void *ctx, void *out, void *outl, void *in, int inl)');
    const control = node.func('int EVP_CIPHER_CTX_ctrl(void *ctx, int type, int arg, void *ptr)');
    const final = node.func('int EVP_CipherFinal_ex(void *ctx, void *out, void *outl)');
    return async ({ key, nonce, associatedData, header, payload, tag }) => {
      const result = {
        header: Buffer.alloc(header.length),
        payload:
          tag === null
            ? Buffer.allocUnsafeSlow(payload.length)
            : Buffer.from(payload.buffer, payload.byteOffset, payload.length),
        tag: tag ?? Buffer.alloc(TAG_BYTES),
      };
      const written = new Int32Array(new ArrayBuffer(4));
      const context: unknown = create();
      if (context === null) check(0);
      try {
        check(init(context, aes256Gcm, null, key, nonce, tag === null ? 1 : 0));
        check(update(context, null, written, associatedData, associatedData.length));
        if (header.length > 0) check(update(context, result.header, written, header, header.length));
        const status = await new Promise((resolve) => {
          const done = (error: unknown, returned: unknown): void => resolve(error ?? returned);
          update.async(context, result.payload, written, payload, payload.length, done);
        });
        // Reading `payload` here also keeps it from being collected while the thread uses it.
        check(written[0] === payload.length ? status : 0);
        if (tag !== null) check(control(context, SET_TAG, TAG_BYTES, tag));
        if (final(context, Buffer.alloc(TAG_BYTES), written) !== 1) return null;
        if (tag === null) check(control(context, GET_TAG, TAG_BYTES, result.tag));
        return result;
      } finally {
        free(context);
      }
    };
  } catch {
    return false;
  }
}

function check(status: unknown): void {
  if (status !== 1) throw new Error('OpenSSL failed to run AES-256-GCM on a frame.', { cause: status });
}
