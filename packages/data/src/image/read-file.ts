import { close, closeSync, fstat, fstatSync, open, openSync, read, readSync } from 'node:fs';
import { promisify } from 'node:util';
import { systemPath } from '../core/file-names.ts';
import { MAX_IMAGE_BYTES } from '../limits.ts';

// The callback functions cost less CPU time per call than those of node:fs/promises.
const [openAsync, fstatAsync, readAsync] = [promisify(open), promisify(fstat), promisify(read)];

/**
 * Runs a synchronous call that reads `path`, so that another process can see it stall. A reader without such a
 * function never blocks its thread.
 */
export type RunBlocking = <T>(path: string, call: () => T) => T;

/** Reads exactly `numBytes` at an offset. @throws Error if the file ends earlier */
export type ReadRange = (offset: number, numBytes: number) => Buffer | Promise<Buffer>;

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
export function imageFileReader(
  runBlocking: RunBlocking | undefined,
  now: () => number = () => performance.now(),
): (path: string) => Promise<Buffer> {
  if (runBlocking === undefined) return readWhole;
  let numSlow = 0;
  let numAsyncLeft = 0;
  return async (path) => {
    if (numAsyncLeft > 0) {
      numAsyncLeft--;
      return readWhole(path);
    }
    const start = now();
    const bytes = runBlocking(path, () => readWholeSync(path));
    numSlow = now() - start > PAGE_CACHE_HIT_MS ? numSlow + 1 : 0;
    if (numSlow === MAX_CONSECUTIVE_SLOW_READS) {
      numSlow = 0;
      numAsyncLeft = NUM_ASYNC_READS;
    }
    return bytes;
  };
}

function readWholeSync(path: string): Buffer {
  const descriptor = openSync(systemPath(path), 'r');
  try {
    const { size } = fstatSync(descriptor);
    assertImageSize(size);
    return readExactlySync(descriptor, 0, size);
  } finally {
    closeSync(descriptor);
  }
}

async function readWhole(path: string): Promise<Buffer> {
  const descriptor = await openAsync(systemPath(path), 'r');
  try {
    const { size } = await fstatAsync(descriptor);
    assertImageSize(size);
    return await readExactly(descriptor, 0, size);
  } finally {
    closeQuietly(descriptor);
  }
}

/** Only this many recently used container files stay open, because a data set may have thousands of shards. */
const MAX_OPEN_FILES = 64;

interface OpenFile {
  readonly descriptor: number | Promise<number>;
  /** The file is closed when this reaches 0. It counts the running reads, and one more while the file is cached. */
  numUsers: number;
}

/** Keeps container files, such as zip or RecordIO, open between the reads of their images. */
export class Containers implements Disposable {
  /** The files are in LRU order. */
  readonly #files = new Map<string, OpenFile>();
  readonly #runBlocking: RunBlocking | undefined;

  constructor(runBlocking: RunBlocking | undefined) {
    this.#runBlocking = runBlocking;
  }

  async use<T>(path: string, readImage: (read: ReadRange) => T | Promise<T>): Promise<T> {
    const runBlocking = this.#runBlocking;
    const file = this.#files.get(path) ?? {
      descriptor: runBlocking?.(path, () => openSync(path, 'r')) ?? openAsync(path, 'r'),
      numUsers: 1,
    };
    file.numUsers++;
    this.#files.delete(path);
    this.#files.set(path, file);
    if (this.#files.size > MAX_OPEN_FILES) this.#evict(this.#files.keys().next().value as string);
    try {
      const descriptor = await file.descriptor;
      return await readImage(
        (offset, numBytes) =>
          runBlocking?.(path, () => readExactlySync(descriptor, offset, numBytes)) ??
          readExactly(descriptor, offset, numBytes),
      );
    } catch (error) {
      // A network file system may have forgotten the descriptor, so the next read opens another.
      if (this.#files.get(path) === file) this.#evict(path);
      throw error;
    } finally {
      release(file);
    }
  }

  #evict(path: string): void {
    release(this.#files.get(path) as OpenFile);
    this.#files.delete(path);
  }

  [Symbol.dispose](): void {
    for (const path of this.#files.keys()) this.#evict(path);
  }
}

function release(file: OpenFile): void {
  if (--file.numUsers === 0) Promise.resolve(file.descriptor).then(closeQuietly, () => undefined);
}

/** Nothing was written, so an error loses nothing. Even closing may wait for a disk that stalls. */
function closeQuietly(descriptor: number): void {
  close(descriptor, () => undefined);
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

const ENDS_EARLY = 'the file ends early';

function readExactlySync(descriptor: number, offset: number, numBytes: number): Buffer {
  const buffer = Buffer.allocUnsafe(numBytes);
  for (let numRead = 0; numRead < numBytes;) {
    const bytesRead = readSync(descriptor, buffer, numRead, numBytes - numRead, offset + numRead);
    if (bytesRead === 0) throw new Error(ENDS_EARLY);
    numRead += bytesRead;
  }
  return buffer;
}

async function readExactly(descriptor: number, offset: number, numBytes: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(numBytes);
  for (let numRead = 0; numRead < numBytes;) {
    const { bytesRead } = await readAsync(descriptor, buffer, numRead, numBytes - numRead, offset + numRead);
    if (bytesRead === 0) throw new Error(ENDS_EARLY);
    numRead += bytesRead;
  }
  return buffer;
}
