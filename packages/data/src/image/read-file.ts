import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { systemPath } from '../core/file-names.ts';
import { MAX_IMAGE_BYTES } from '../limits.ts';

/** A file that takes longer was not in memory, or the processor was taken away meanwhile: that rarely happens twice in a row. */
const FROM_MEMORY_MS = 1;
const SLOW_IN_A_ROW = 2;
/** Files that are then read several at a time, before one is tried at once again. */
const NUM_TOGETHER = 64;

/**
 * Reads files of one image each. From memory a file takes 0.01 ms when it is read at once, and 0.08 ms by way of libuv's pool; but
 * where there is a disk or a network to wait for, the pool waits for several together.
 *
 * @param now in milliseconds
 */
export function imageFiles(now: () => number = () => performance.now()): (path: string) => Promise<Buffer> {
  let numSlow = 0;
  let numTogether = 0;
  return async (path) => {
    if (numTogether > 0) {
      numTogether--;
      return readByPool(path);
    }
    const start = now();
    const bytes = readAtOnce(path);
    numSlow = now() - start > FROM_MEMORY_MS ? numSlow + 1 : 0;
    if (numSlow === SLOW_IN_A_ROW) {
      numSlow = 0;
      numTogether = NUM_TOGETHER;
    }
    return bytes;
  };
}

function readAtOnce(path: string): Buffer {
  const descriptor = openSync(systemPath(path), 'r');
  try {
    const { size } = fstatSync(descriptor);
    mustBeSmall(size);
    return readExactly(descriptor, 0, size);
  } finally {
    closeSync(descriptor);
  }
}

async function readByPool(path: string): Promise<Buffer> {
  const file = await open(systemPath(path), 'r');
  try {
    mustBeSmall((await file.stat()).size);
    return await file.readFile();
  } finally {
    await file.close();
  }
}

/** @throws Error where so many bytes are no image */
export function mustBeSmall(bytes: number): void {
  if (bytes > MAX_IMAGE_BYTES) throw new Error(`${bytes} bytes, above the limit of ${MAX_IMAGE_BYTES} for one image`);
}

/** @throws Error where the file has fewer */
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
