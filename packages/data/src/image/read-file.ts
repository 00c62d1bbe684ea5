import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { systemPath } from '../core/file-names.ts';
import { MAX_IMAGE_BYTES } from '../limits.ts';

/** A slower read has missed the page cache, or the process was preempted. Preemption rarely happens twice in a row. */
const PAGE_CACHE_HIT_MS = 1;
const MAX_CONSECUTIVE_SLOW_READS = 2;
/** After slow reads, this many files are read asynchronously before a synchronous read is tried again. */
const NUM_ASYNC_READS = 64;

/**
 * Returns a file reader that switches between synchronous and asynchronous reads. From the page cache, a synchronous
 * read takes 0.01 ms and one through libuv's pool 0.08 ms. On a disk or network the pool wins by overlapping waits.
 *
 * @param now Returns the time in milliseconds.
 */
export function imageFileReader(now: () => number = () => performance.now()): (path: string) => Promise<Buffer> {
  let numSlow = 0;
  let numAsyncLeft = 0;
  return async (path) => {
    if (numAsyncLeft > 0) {
      numAsyncLeft--;
      return readAsync(path);
    }
    const start = now();
    const bytes = readBlocking(path);
    numSlow = now() - start > PAGE_CACHE_HIT_MS ? numSlow + 1 : 0;
    if (numSlow === MAX_CONSECUTIVE_SLOW_READS) {
      numSlow = 0;
      numAsyncLeft = NUM_ASYNC_READS;
    }
    return bytes;
  };
}

function readBlocking(path: string): Buffer {
  const descriptor = openSync(systemPath(path), 'r');
  try {
    const { size } = fstatSync(descriptor);
    assertImageSize(size);
    return readExactly(descriptor, 0, size);
  } finally {
    closeSync(descriptor);
  }
}

async function readAsync(path: string): Promise<Buffer> {
  await using file = await open(systemPath(path), 'r');
  assertImageSize((await file.stat()).size);
  return await file.readFile();
}

/** @throws Error if this size exceeds the limit for one image */
export function assertImageSize(bytes: number): void {
  if (bytes <= MAX_IMAGE_BYTES) return;
  throw new Error(`${bytes} bytes, above the limit of ${MAX_IMAGE_BYTES} for one image; compress it or scale it down`);
}

/** @throws Error if an image has more pixels than the limit for its format */
export function assertPixelCount({ height, width }: { height: number; width: number }, limit: number): void {
  if (height * width <= limit) return;
  throw new Error(
    `${width} × ${height} pixels, above the limit of ${Math.floor(limit / 1e6)} megapixels; scale it down`,
  );
}

/** Reads exactly `numBytes` at an offset. @throws Error if the file ends earlier */
export function readExactly(descriptor: number, offset: number, numBytes: number): Buffer {
  const buffer = Buffer.allocUnsafe(numBytes);
  let numRead = 0;
  while (numRead < numBytes) {
    const bytesRead = readSync(descriptor, buffer, numRead, numBytes - numRead, offset + numRead);
    if (bytesRead === 0) throw new Error('the file ends early');
    numRead += bytesRead;
  }
  return buffer;
}
