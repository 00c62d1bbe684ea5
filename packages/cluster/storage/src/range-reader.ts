import { mkdir, open, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '@circlet/common';
import { warnOfCache } from '@circlet/common/internal/folders';
import type { S3Folder, S3Object } from './s3-folder.ts';

/** The S3 objects to read by byte ranges, and their cache on disk. It is plain data, so a thread can receive it. */
export interface RangePlan {
  readonly url: string;
  readonly objects: readonly S3Object[];
  readonly blockFolder: string;
  /** Only this many leading bytes are cached, with the objects counted as if they were concatenated. */
  readonly cachedBytes: number;
}

/** @param isIntact - Checks the bytes. If cached bytes fail the check, they are dropped and read from the server. */
export type ReadRange = (
  name: string,
  offset: number,
  length: number,
  isIntact?: (data: Buffer) => boolean,
) => Promise<Buffer>;

const BLOCK_BYTES = 256 * 1024;

/**
 * Reads ranges through a cache of blocks that never evicts. An epoch reads every record once in random order, so LRU would evict most
 * blocks before their next use. A fixed part of the data is cached instead, and the rest is read by exact ranges. All processes of a
 * host agree on that part, so they share the blocks and stay within the limit without locks.
 */
export function rangeReader({ objects, blockFolder, cachedBytes }: RangePlan, folder: S3Folder): ReadRange {
  // `start` is an object's byte offset in the concatenation of all objects.
  const byName = new Map<string, S3Object & { readonly index: number; readonly start: number }>();
  let start = 0;
  for (const [index, object] of objects.entries()) {
    byName.set(object.name, { ...object, index, start });
    start += object.bytes;
  }
  const downloads = new Map<string, Promise<Buffer>>();

  async function downloadBlock({ name, bytes, etag }: S3Object, offset: number, path: string): Promise<Buffer> {
    const block = await folder.read(name, { offset, bytes: Math.min(BLOCK_BYTES, bytes - offset), etag });
    try {
      await mkdir(blockFolder, { recursive: true });
      await replaceFile(path, (partial) => writeFile(partial, block));
    } catch (error) {
      // A full disk makes reading slower, and must not end the training.
      warnOfCache(error);
    }
    return block;
  }

  /** Reads the bytes [from, to) of a block, counted from `blockStart`. Concurrent misses share one download. */
  async function readFromBlock(
    object: S3Object,
    blockStart: number,
    path: string,
    from: number,
    to: number,
  ): Promise<Buffer> {
    const cached = downloads.has(path) ? null : await readPart(path, from, to - from).catch(() => null);
    if (cached?.length === to - from) return cached;
    const download =
      downloads.get(path) ?? downloadBlock(object, blockStart, path).finally(() => downloads.delete(path));
    downloads.set(path, download);
    return (await download).subarray(from, to);
  }

  return async (name, offset, length, isIntact = () => true) => {
    const object = byName.get(name);
    if (object === undefined) throw new RangeError(`${name} is not one of the objects that are read by ranges`);
    const end = Math.min(offset + length, object.bytes);
    if (end <= offset) return Buffer.alloc(0);
    const fromServer = (): Promise<Buffer> => folder.read(name, { offset, bytes: end - offset, etag: object.etag });
    const [firstBlock, lastBlock] = [Math.floor(offset / BLOCK_BYTES), Math.floor((end - 1) / BLOCK_BYTES)];
    const lastBlockEnd = Math.min((lastBlock + 1) * BLOCK_BYTES, object.bytes);
    if (object.start + lastBlockEnd > cachedBytes) return await fromServer();
    const blocks = Array.from({ length: lastBlock - firstBlock + 1 }, (_, index) => firstBlock + index);
    const pathOf = (block: number): string => join(blockFolder, `${object.index}-${block}`);
    const parts = blocks.map((block) => {
      const blockStart = block * BLOCK_BYTES;
      return readFromBlock(
        object,
        blockStart,
        pathOf(block),
        Math.max(0, offset - blockStart),
        Math.min(BLOCK_BYTES, end - blockStart),
      );
    });
    const data = Buffer.concat(await Promise.all(parts));
    if (isIntact(data)) return data;
    await Promise.allSettled(blocks.map((block) => rm(pathOf(block), { force: true })));
    return await fromServer();
  };
}

async function readPart(path: string, offset: number, length: number): Promise<Buffer> {
  await using file = await open(path, 'r');
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, offset);
  return buffer.subarray(0, bytesRead);
}
