import { readSync } from 'node:fs';

/** This gives random access to the bytes of a file or buffer. */
export interface ByteSource {
  readonly length: number;
  /** Returns exactly `bytes` bytes, which stay valid until the next call. @throws RangeError beyond the end */
  at(offset: number, bytes: number): Buffer;
}

const WINDOW_BYTES = 2 ** 16;

/** Reads a file through a sliding buffer, so that skipped ranges are never read. */
export function fileSource(descriptor: number, length: number): ByteSource {
  let start = 0;
  let window: Buffer = Buffer.alloc(0);
  return {
    length,
    at(offset, bytes) {
      assertInBounds(length, offset, bytes);
      if (offset < start || offset + bytes > start + window.length) {
        const buffer = Buffer.allocUnsafe(Math.min(length - offset, Math.max(bytes, WINDOW_BYTES)));
        let filled = 0;
        while (filled < buffer.length) {
          const numRead = readSync(descriptor, buffer, filled, buffer.length - filled, offset + filled);
          if (numRead === 0) throw new RangeError('the file became shorter');
          filled += numRead;
        }
        start = offset;
        window = buffer;
      }
      return window.subarray(offset - start, offset - start + bytes);
    },
  };
}

export function memorySource(memory: Buffer): ByteSource {
  return {
    length: memory.length,
    at(offset, bytes) {
      assertInBounds(memory.length, offset, bytes);
      return memory.subarray(offset, offset + bytes);
    },
  };
}

function assertInBounds(length: number, offset: number, bytes: number): void {
  if (offset + bytes > length) throw new RangeError(`it ends at byte ${length}, within a value`);
}
