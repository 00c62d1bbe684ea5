import { failure } from '@circlet/testing/matchers';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decodeFrame, encodeFrame, FRAME, type FrameHeader } from '../src/index.ts';

const u32 = fc.nat(0xffff_ffff);
const header = fc.record({
  kind: fc.constantFrom(...Object.values(FRAME)),
  operation: fc.nat(255),
  generation: u32,
  rank: u32,
  sequence: u32,
  step: u32,
  offset: u32,
  total: u32,
  name: fc.string({ unit: 'grapheme', maxLength: 100 }),
});

describe('frame header', () => {
  it('survives encoding and decoding', async () => {
    await fc.assert(
      fc.property(header, (h: FrameHeader) => {
        expect(decodeFrame(encodeFrame(h))).toEqual(h);
      }),
    );
  });

  it('is sent with at most 1,024 bytes of its name, and is rejected with more', async () => {
    const bytes = Buffer.from(
      encodeFrame({ ...(await fc.sample(header, { numRuns: 1 }))[0]!, name: 'x'.repeat(2_000) }),
    );
    expect(decodeFrame(bytes).name).toHaveLength(1_024);
    bytes.writeUInt32LE(1_025, 32);
    expect(() => decodeFrame(Buffer.concat([bytes, Buffer.from('x')]))).toThrow(failure('CIRCLET_PROTOCOL_MESSAGE'));
  });

  it('is rejected if it is truncated, too long, of another version or malformed', async () => {
    const bytes = encodeFrame({
      kind: FRAME.DATA,
      operation: 1,
      generation: 1,
      rank: 0,
      sequence: 0,
      step: 0,
      offset: 0,
      total: 8,
      name: 'bucket0',
    });
    for (let length = 0; length < bytes.length; length++) {
      expect(() => decodeFrame(bytes.subarray(0, length))).toThrow(failure('CIRCLET_PROTOCOL_MESSAGE', length));
    }
    expect(() => decodeFrame(new Uint8Array([...bytes, 0]))).toThrow(
      failure('CIRCLET_PROTOCOL_MESSAGE', bytes.length + 1),
    );
    const newer = Uint8Array.from(bytes);
    newer[4] = 99;
    expect(() => decodeFrame(newer)).toThrow(failure({ code: 'CIRCLET_PROTOCOL_VERSION', received: 99 }));
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (noise) => {
        expect(() => decodeFrame(noise)).toThrow(failure('CIRCLET_PROTOCOL_MESSAGE'));
      }),
    );
  });
});
