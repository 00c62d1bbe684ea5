import { BufferPool } from '../../src/buffer-pool.ts';
import { overriding } from './overriding.ts';
import type { Schedule } from './schedule.ts';

export const bytesIn = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Buffer =>
  byteLength === 0 ? Buffer.alloc(0) : Buffer.from(buffer, byteOffset, byteLength);

/** These bytes are NaN in both float32 and bfloat16. */
export const spoil = (array: ArrayBufferView): void => void bytesIn(array).fill(0xff);

export const isSpoiled = (array: ArrayBufferView): boolean => bytesIn(array).every((byte) => byte === 0xff);

/** Returns a function that tells whether the bytes have been written to or freed since this call. */
export function watchForChange(bytes: Uint8Array): () => boolean {
  const before = Buffer.from(bytes);
  return () => bytes.length !== before.length || !before.equals(bytes);
}

/** Spoils the buffers of all pools when they are handed out and when they come back. `borrowed` has those in between. */
export function spoilingPools(schedule: Schedule) {
  const { acquire, release } = BufferPool.prototype;
  const borrowed = new Set<ArrayBufferLike>();
  const overrides = overriding(BufferPool.prototype, {
    acquire(this: BufferPool, bytes: number) {
      const array = acquire.call(this, bytes);
      schedule.check(!borrowed.has(array.buffer), 'a pool gave out a buffer that is in use');
      borrowed.add(array.buffer);
      spoil(array);
      return array;
    },
    release(this: BufferPool, arrays: readonly ArrayBufferView[]) {
      for (const { buffer } of arrays) {
        schedule.check(borrowed.delete(buffer), 'a pool was given a buffer that it had not lent');
        spoil(new Uint8Array(buffer));
      }
      release.call(this, arrays);
    },
  });
  return { borrowed, ...overrides };
}
