import { createDecipheriv, hkdfSync } from 'node:crypto';
import { FRAME } from '@circlet/protocol';
import { newKeyPair } from '@circlet/security';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it, vi } from 'vitest';
import { Pull } from 'zeromq';
import { CIPHERS, DIRECT_FROM_BYTES, nodeAead, POOLED_FROM_BYTES, runAead } from '../src/zeromq/aead.ts';
import { frameDecryptor, frameEncryptor, FRAMES_PER_KEY, senderOf } from '../src/zeromq/frame-cipher.ts';
import { laneGuard } from '../src/zeromq/lane-guard.ts';
import { pushLane } from '../src/zeromq/push-lane.ts';

const SECRET = Buffer.alloc(32, 7);
const HEADER = Buffer.from('a header of odd size.');
const bytesOf = (length: number): Buffer => Buffer.from(Uint8Array.from({ length }, (_, index) => index % 251));

it.each(CIPHERS.flatMap((cipher) => [0, 5, 15].map((tail) => ({ cipher, tail }))))(
  'encrypts a large payload on a pool thread to the same bytes as node:crypto ($cipher, $tail bytes in the last block)',
  async ({ cipher, tail }) => {
    const payload = bytesOf(POOLED_FROM_BYTES + tail + 3).subarray(3);
    const original = Buffer.from(payload);
    const message = {
      cipher,
      key: SECRET,
      nonce: bytesOf(12),
      associatedData: bytesOf(8),
      header: HEADER,
      payload,
      tag: null,
    };
    const expected = nodeAead(message);
    const pooled = runAead(message, () => Buffer.alloc(payload.length));
    expect(pooled).toBeInstanceOf(Promise);
    const result = await pooled;
    expect([result?.header, result?.tag]).toEqual([expected?.header, expected?.tag]);
    expect(result?.payload.equals(expected?.payload as Buffer)).toBe(true);
    expect(payload.equals(original)).toBe(true);
  },
);

it('never overwrites a frame that still waits for a slow receiver', async () => {
  const pull = new Pull({ linger: 0, receiveHighWaterMark: 1, receiveBufferSize: 65_536 });
  await pull.bind('tcp://127.0.0.1:*');
  const protect = frameEncryptor(SECRET, 0);
  using push = pushLane({ lingerMs: 0, peerTimeoutMs: 60_000, keys: {}, protect, onQueued: () => undefined });
  push.connect(pull.lastEndpoint ?? '');
  const header = { kind: FRAME.DATA, generation: 1, rank: 0, sequence: 0, operation: 0, step: 0, offset: 0, total: 0 };
  const payloads = Array.from({ length: 40 }, (_, index) => Buffer.alloc(1_048_576, index));
  const sent = Promise.all(payloads.map((payload) => push.send({ ...header, name: '' }, payload)));
  const decrypt = frameDecryptor(SECRET);
  try {
    for (const payload of payloads) {
      await new Promise((resolve) => setTimeout(resolve, 5));
      const [head, body] = (await pull.receive()) as [Buffer, Buffer];
      expect((await decrypt(head, body))?.payload.equals(payload)).toBe(true);
    }
    await sent;
  } finally {
    pull.close();
  }
});

it('reads no payload that was still queued when its group failed', async () => {
  const protect = vi.fn(frameEncryptor(SECRET, 0));
  const push = pushLane({ lingerMs: 0, peerTimeoutMs: 60_000, keys: {}, protect, onQueued: () => undefined });
  const header = {
    kind: FRAME.DATA,
    generation: 1,
    rank: 0,
    sequence: 0,
    operation: 0,
    step: 0,
    offset: 0,
    total: 0,
    name: '',
  };
  const group = new AbortController();
  // Without a peer, the first frame blocks the second.
  const sends = Promise.allSettled([1, 2].map((length) => push.send(header, bytesOf(length), group.signal)));
  await expect.poll(() => protect.mock.calls.length).toBe(1);
  group.abort();
  push[Symbol.dispose]();
  await sends;
  expect(protect).toHaveBeenCalledTimes(1);
});

const FRAMES = CIPHERS.flatMap((cipher) =>
  [0, 100, DIRECT_FROM_BYTES + 4, POOLED_FROM_BYTES + 4].map((length) => ({ cipher, length })),
);

describe.each(FRAMES)('a frame of $length bytes that is encrypted with $cipher', ({ cipher, length }) => {
  const payload = bytesOf(length);

  it('names its sender and decrypts once', async () => {
    const [head, body] = await frameEncryptor(SECRET, 5, cipher)(HEADER, payload);
    const decrypt = frameDecryptor(SECRET);
    const frame = await decrypt(head, Buffer.from(body));
    expect([senderOf(head), frame?.header, frame?.payload.equals(payload)]).toEqual([5, HEADER, true]);
    expect(await decrypt(head, body)).toBe(null);
  });

  it('is refused with any byte of its head changed, with another payload, under another key and out of order', async () => {
    const encrypt = frameEncryptor(SECRET, 5, cipher);
    const [head, body] = await encrypt(HEADER, payload);
    const flipped = (bytes: Uint8Array, at: number) => bytes.map((byte, index) => (index === at ? byte ^ 1 : byte));
    for (const at of head.keys()) expect(await frameDecryptor(SECRET)(flipped(head, at), Buffer.from(body))).toBe(null);
    const other = length === 0 ? Buffer.alloc(1) : flipped(Buffer.from(body), length - 1);
    expect(await frameDecryptor(SECRET)(head, other)).toBe(null);
    expect(await frameDecryptor(Buffer.alloc(32))(head, Buffer.from(body))).toBe(null);
    expect(await frameDecryptor(SECRET)(...(await encrypt(HEADER, payload)))).toBe(null);
  });
});

it('gives every frame its own nonce, and changes the key after FRAMES_PER_KEY frames', async () => {
  const [encrypt, decrypt] = [frameEncryptor(SECRET, 0, 'aes-256-gcm'), frameDecryptor(SECRET)];
  const seen = new Set<string>();
  for (let count = 0; count < FRAMES_PER_KEY; count++) {
    const parts = await encrypt(HEADER, Buffer.alloc(16));
    seen.add(Buffer.from(parts[1]).toString('hex'));
    expect(await decrypt(...parts)).not.toBe(null);
  }
  expect(seen.size).toBe(FRAMES_PER_KEY);
  const [head, body] = await encrypt(HEADER, Buffer.alloc(16));
  const nonce = Buffer.alloc(12);
  nonce.writeUInt32LE(FRAMES_PER_KEY);
  const key = Buffer.from(hkdfSync('sha256', SECRET, '', `aes-256-gcm from frame ${FRAMES_PER_KEY}`, 32));
  expect(createDecipheriv('aes-256-gcm', key, nonce).update(body)).toEqual(Buffer.alloc(16));
  expect(await decrypt(head, body)).not.toBe(null);
});

it.each(['authenticated', 'encrypted'] as const)(
  'a rank (%s) has a key for each connection, and uses none twice',
  async (mode) => {
    using guard = await laneGuard({ mode, onStranger: () => undefined });
    const identity = { job: 'job', generation: 1, rank: 0, keys: [guard.publicKey, newKeyPair().publicKey] };
    const firstFrame = async (at: number, changes = {}) =>
      Buffer.concat(
        (await guard.admit({ ...identity, ...changes })?.sender(1, at)(HEADER, bytesOf(16))) ?? [],
      ).toString('hex');
    const frames = [firstFrame(0), firstFrame(1), firstFrame(0, { generation: 2 }), firstFrame(0, { job: 'other' })];
    expect(new Set(await Promise.all(frames)).size).toBe(4);
    await expect(firstFrame(0)).rejects.toThrow(failure('CIRCLET_COLLECTIVE_ARGUMENT'));
  },
);
