import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, rm, stat, utimes } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads';
import { cacheFolder } from '@circlet/common';
import { startThread } from '@circlet/common/internal';
import { inWritableCache, makeFolder } from '@circlet/common/internal/folders';
import { StorageLocalDiskError } from './errors.ts';
import { type RangePlan, rangeReader, type ReadRange } from './range-reader.ts';
import { numberFromEnvironment } from './s3-client.ts';
import { s3Folder, type S3Object } from './s3-folder.ts';

/** This is a local view of immutable S3 objects. Small ones are copied to a local folder, and large ones are read by ranges. */
export interface CachedFolder {
  /** The local folder with the copied objects. */
  readonly path: string;
  /** The objects that are read by ranges. */
  readonly objects: readonly S3Object[];
  readonly read: ReadRange;
  /** Blocks the event loop for a round trip unless the range is cached. It is for callers that cannot be asynchronous. */
  readonly readSync: (name: string, offset: number, bytes: number) => Buffer;
}

export interface CachedFolderOptions {
  /** These select, by name, the objects to download whole and those to read by byte ranges. Others are ignored. */
  readonly isCopied: (name: string) => boolean;
  readonly isRanged: (name: string) => boolean;
}

const DEFAULT_CACHE_GB = 10;
/** A failing read reports its error much sooner, so this timeout only detects a crashed reader thread. */
const THREAD_TIMEOUT_MS = 600_000;

/** Returns the folder for what is downloaded from S3: `$XDG_CACHE_HOME/circlet/s3`, by default `~/.cache/circlet/s3`. */
export function s3CacheFolder(): string {
  return join(cacheFolder(), 's3');
}

/**
 * Opens the objects under a URL. The cache of all URLs together stays within `CIRCLET_S3_CACHE_GB`: those that were opened longest ago
 * are removed to make room. Objects that have changed get a new cache.
 *
 * @throws StorageError
 */
export async function openCachedFolder(url: string, options: CachedFolderOptions): Promise<CachedFolder> {
  const limitBytes = Math.floor(1e9 * numberFromEnvironment('CIRCLET_S3_CACHE_GB', DEFAULT_CACHE_GB));
  const folder = s3Folder(url);
  const all = await folder.list();
  const copied = all.filter(({ name }) => options.isCopied(name));
  const ranged = all.filter(({ name }) => options.isRanged(name));
  // The copied objects count first, and ranges are cached in what remains of the limit.
  const cachedBytes = Math.min(totalBytes(ranged), Math.max(0, limitBytes - totalBytes(copied)));
  const contents = JSON.stringify([folder.url, copied, ranged]);
  const key = createHash('sha256').update(contents).digest('hex').slice(0, 32);
  // The name carries the size that the folder may grow to, so other processes can account for it.
  const name = `${key}-${totalBytes(copied) + cachedBytes}`;
  const path = await inWritableCache(join(s3CacheFolder(), 'data'), async (root) => {
    if (copied.length + ranged.length > 0) {
      await evictOldest(root, name, limitBytes).catch((cause: Error) => {
        throw new StorageLocalDiskError(`cache ${folder.url}`, cause.message, { cause });
      });
    }
    for (const object of copied) {
      if (!existsSync(join(root, name, object.name))) await folder.download(object.name, join(root, name, object.name));
    }
    return join(root, name);
  });
  const plan: RangePlan = { url: folder.url, objects: ranged, blockFolder: join(path, 'blocks'), cachedBytes };
  let readBlocking: CachedFolder['readSync'] | undefined;
  return {
    path,
    objects: ranged,
    read: rangeReader(plan, folder),
    readSync(...range) {
      readBlocking ??= blockingReader(plan);
      return readBlocking(...range);
    },
  };
}

function totalBytes(objects: readonly S3Object[]): number {
  return objects.reduce((sum, { bytes }) => sum + bytes, 0);
}

async function evictOldest(root: string, currentName: string, limitBytes: number): Promise<void> {
  // A cache folder's name ends in its reserved bytes. Any other name gives NaN, and that entry is left alone.
  const reservedBy = (name: string): number => Number(/^[0-9a-f]{32}-(\d+)$/.exec(name)?.[1] ?? NaN);
  makeFolder(join(root, currentName));
  await utimes(join(root, currentName), new Date(), new Date());
  const others = [];
  for (const name of await readdir(root)) {
    const stats = await stat(join(root, name)).catch(() => null);
    if (name !== currentName && stats !== null && reservedBy(name) >= 0) others.push({ name, openedMs: stats.mtimeMs });
  }
  let reserved = reservedBy(currentName);
  // Folders are kept, newest first, if they still fit.
  for (const { name } of others.sort((a, b) => b.openedMs - a.openedMs)) {
    if (reserved + reservedBy(name) <= limitBytes) reserved += reservedBy(name);
    // Another host may be reading or removing the folder. What is left of it is removed next time.
    else await rm(join(root, name), { recursive: true, force: true }).catch(() => undefined);
  }
}

/** Starts a thread that reads the ranges. Each call blocks until the thread has posted its answer and set `done`. */
function blockingReader(plan: RangePlan): CachedFolder['readSync'] {
  const entry = new URL(`range-thread${extname(import.meta.url)}`, import.meta.url);
  const { port1, port2 } = new MessageChannel();
  const done = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  startThread(entry, { workerData: { plan, port: port2, done }, transferList: [port2] }).unref();
  return (name, offset, bytes) => {
    Atomics.store(done, 0, 0);
    port1.postMessage([name, offset, bytes]);
    // The notification of the previous read may arrive late, so a wake-up alone does not mean that this one is done.
    while (Atomics.wait(done, 0, 0, THREAD_TIMEOUT_MS) === 'ok');
    const answer = receiveMessageOnPort(port1)?.message as Uint8Array | { message: string; code?: string } | undefined;
    if (answer !== undefined && 'buffer' in answer) return Buffer.from(answer.buffer, answer.byteOffset, answer.length);
    const { message = `the thread that reads ${plan.url} did not answer`, code } = answer ?? {};
    throw Object.assign(new Error(message), { code });
  };
}
