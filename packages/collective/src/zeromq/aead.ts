import { type CipherGCM, createCipheriv, createDecipheriv, type DecipherGCM, getCiphers } from 'node:crypto';
import koffi from 'koffi';

/** The ciphers (NIST SP 800-38D, RFC 7253) for authenticated encryption (AEAD) of messages between ranks. */
export const CIPHERS = ['aes-256-gcm', 'aes-256-ocb'] as const; // Peers name a cipher by its index here.
export type Cipher = (typeof CIPHERS)[number];

export const TAG_BYTES = 16;
const BLOCK_BYTES = 16;
/** From this size on, a payload goes straight to OpenSSL, which allocates no output. */
export const DIRECT_FROM_BYTES = 32_768;
/** From this size on, it is processed in Node's thread pool, which is then worth the handover. */
export const POOLED_FROM_BYTES = 393_216;
const TRIAL_BYTES = 131_072;

/** One message to encrypt or decrypt. The cipher processes the payload first, and then the header. */
export interface AeadMessage {
  readonly cipher: Cipher;
  readonly key: Uint8Array;
  /** 12 bytes that are never used twice with one key. */
  readonly nonce: Uint8Array;
  readonly associatedData: Uint8Array;
  readonly header: Uint8Array;
  readonly payload: Uint8Array;
  /** The tag to check when decrypting, or null to encrypt. */
  readonly tag: Uint8Array | null;
}

export interface AeadResult {
  readonly header: Buffer;
  readonly payload: Buffer;
  readonly tag: Uint8Array;
}

/**
 * Encrypts or decrypts a message, and returns null if its tag is wrong. A small message is done at once, and a large one on a pool
 * thread.
 *
 * @param output - Returns the memory that a large payload is written to. It may be the payload's own.
 */
export function runAead(message: AeadMessage, output: () => Buffer): AeadResult | null | Promise<AeadResult | null> {
  const openSsl = message.payload.length >= DIRECT_FROM_BYTES ? loadOpenSsl() : null;
  return openSsl === null ? nodeAead(message) : openSslAead(openSsl, message, output());
}

/** Works like `runAead` through `node:crypto`, which blocks the event loop and allocates its output. */
export function nodeAead({ cipher, key, nonce, associatedData, header, payload, tag }: AeadMessage): AeadResult | null {
  const create = tag === null ? createCipheriv : createDecipheriv;
  const aead = create(cipher as 'aes-256-gcm', key, nonce, { authTagLength: TAG_BYTES }) as CipherGCM & DecipherGCM;
  if (tag !== null) aead.setAuthTag(tag);
  aead.setAAD(associatedData);
  const pieces = [aead.update(payload), aead.update(header)];
  try {
    pieces.push(aead.final());
  } catch {
    return null;
  }
  const text = Buffer.concat(pieces);
  return {
    payload: text.subarray(0, payload.length),
    header: text.subarray(payload.length),
    tag: tag ?? aead.getAuthTag(),
  };
}

let fastest: Cipher | undefined;

/**
 * Returns the cipher that is faster in this process, from a trial of about a millisecond. Which one that is depends on the CPU and
 * on Node's OpenSSL: OCB needs only AES instructions, and GCM needs carry-less multiplications as well.
 */
export function fastestCipher(): Cipher {
  if (fastest !== undefined) return fastest;
  const openSsl = loadOpenSsl();
  if (openSsl === null || !getCiphers().includes('aes-256-ocb')) return (fastest = 'aes-256-gcm');
  const [text, written] = [Buffer.alloc(TRIAL_BYTES), new Int32Array(1)];
  const bestTrialMs = (cipher: Cipher): number => {
    const context = openSsl.create();
    try {
      const [key, nonce] = [Buffer.alloc(32), Buffer.alloc(12)];
      const status: unknown = openSsl.init(context, openSsl.types[cipher], null, key, nonce, DIRECTION.encrypt);
      if (status !== STATUS.ok) return Infinity;
      const trials = Array.from({ length: 12 }, () => {
        const beginMs = performance.now();
        openSsl.update(context, text, written, text, text.length);
        return performance.now() - beginMs;
      });
      return Math.min(...trials);
    } finally {
      openSsl.free(context);
    }
  };
  return (fastest = bestTrialMs('aes-256-ocb') < bestTrialMs('aes-256-gcm') ? 'aes-256-ocb' : 'aes-256-gcm');
}

/** These are the return values of OpenSSL's functions, and the directions of EVP_CipherInit_ex. */
const STATUS = { failed: 0, ok: 1 };
const DIRECTION = { decrypt: 0, encrypt: 1 };

/** The commands of EVP_CIPHER_CTX_ctrl, from openssl/evp.h. */
const GET_TAG = 0x10;
const SET_TAG = 0x11;

/** Encrypts a message with OpenSSL, or decrypts it if it has an authentication tag. */
async function openSslAead(openSsl: OpenSsl, message: AeadMessage, output: Buffer): Promise<AeadResult | null> {
  const { cipher, key, nonce, associatedData, header, payload, tag } = message;
  const { init, update, control, final } = openSsl;
  // OCB holds back an incomplete block, so the pool thread gets whole blocks and the last bytes go with the header.
  const bulkBytes = payload.length - (payload.length % BLOCK_BYTES);
  const rest = Buffer.concat([payload.subarray(bulkBytes), header]);
  const restOutput = Buffer.alloc(rest.length + BLOCK_BYTES);
  // OpenSSL stores the number of bytes that each call has output here.
  const written = new Int32Array(new ArrayBuffer(4));
  const context = openSsl.create();
  if (context === null) check(STATUS.failed); // This throws, because OpenSSL could not allocate the context.
  try {
    check(init(context, openSsl.types[cipher], null, key, nonce, tag === null ? DIRECTION.encrypt : DIRECTION.decrypt));
    check(update(context, null, written, associatedData, associatedData.length));
    const status = await new Promise((resolve) => {
      const done = (error: unknown, returned: unknown): void => resolve(error ?? returned);
      if (bulkBytes < POOLED_FROM_BYTES) resolve(update(context, output, written, payload, bulkBytes));
      else update.async(context, output, written, payload, bulkBytes, done);
    });
    check(written[0] === bulkBytes ? status : STATUS.failed);
    written[0] = 0; // `final` writes at this offset, which must be 0 if the next update is skipped.
    if (rest.length > 0) check(update(context, restOutput, written, rest, rest.length));
    if (tag !== null) check(control(context, SET_TAG, TAG_BYTES, tag));
    if (final(context, restOutput.subarray(written[0]), written) !== STATUS.ok) return null;
    // Reading `payload` here also keeps it from being collected while the thread uses it.
    const numTailBytesCopied = restOutput.copy(output, bulkBytes, 0, payload.length - bulkBytes);
    const result = {
      payload: output,
      header: restOutput.subarray(numTailBytesCopied, rest.length),
      tag: tag ?? Buffer.alloc(TAG_BYTES),
    };
    if (tag === null) check(control(context, GET_TAG, TAG_BYTES, result.tag));
    return result;
  } finally {
    openSsl.free(context);
  }
}

type NativeFunction = ReturnType<ReturnType<typeof koffi.load>['func']>;

interface OpenSsl extends Readonly<Record<'free' | 'init' | 'update' | 'control' | 'final', NativeFunction>> {
  readonly types: Readonly<Record<Cipher, unknown>>;
  readonly create: () => unknown;
}

/** This is undefined before the first attempt to bind OpenSSL, and null if that failed. */
let loaded: OpenSsl | null | undefined;

/** Binds the OpenSSL inside Node, which exports its functions for add-ons. Returns null for a Node that does not. */
function loadOpenSsl(): OpenSsl | null {
  if (loaded !== undefined) return loaded;
  try {
    const node = koffi.load(null);
    loaded = {
      types: {
        'aes-256-gcm': node.func('void *EVP_aes_256_gcm()')() as unknown,
        'aes-256-ocb': node.func('void *EVP_aes_256_ocb()')() as unknown,
      },
      create: node.func('void *EVP_CIPHER_CTX_new()'),
      free: node.func('void EVP_CIPHER_CTX_free(void *ctx)'),
      init: node.func('int EVP_CipherInit_ex(void *ctx, void *type, void *engine, void *key, void *iv, int enc)'),
      update: node.func('int EVP_CipherUpdate(void *ctx, void *out, void *outl, void *in, int inl)'),
      control: node.func('int EVP_CIPHER_CTX_ctrl(void *ctx, int type, int arg, void *ptr)'),
      final: node.func('int EVP_CipherFinal_ex(void *ctx, void *out, void *outl)'),
    };
  } catch {
    loaded = null;
  }
  return loaded;
}

function check(status: unknown): void {
  if (status !== STATUS.ok) throw new Error('OpenSSL failed to encrypt or decrypt a frame.', { cause: status });
}
