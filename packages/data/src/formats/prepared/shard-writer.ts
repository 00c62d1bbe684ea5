import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import type { PreparedShard } from './manifest.ts';

/**
 * This appends image records to the shard files of `circlet prepare`, which have about `shardBytes` bytes each. A full
 * shard is flushed to disk before the next one starts.
 */
export interface ShardWriter extends AsyncDisposable {
  append(record: Buffer): Promise<{ shard: number; offset: number }>;
  /** Flushes the last shard, and returns the list of all shards. */
  finish(): Promise<readonly PreparedShard[]>;
}

export function shardFile(shard: number): string {
  return `images-${String(shard).padStart(5, '0')}.crec`;
}

/** Opens a writer that continues the last of the `written` shards, if there are any. */
export async function shardWriter(folder: string, shardBytes: number, written: PreparedShard[]): Promise<ShardWriter> {
  const shards = written.map((shard) => ({ ...shard }));
  if (shards.length === 0) shards.push({ file: shardFile(0), bytes: 0, images: 0 });
  const openLast = (): Promise<FileHandle> => open(join(folder, (shards.at(-1) as PreparedShard).file), 'a');
  let handle: FileHandle | null = await openLast();
  const close = async (): Promise<void> => {
    await handle?.sync();
    await handle?.close();
    handle = null;
  };
  return {
    async append(record) {
      const last = shards.at(-1) as PreparedShard;
      if (last.bytes > 0 && last.bytes + record.length > shardBytes) {
        await close();
        shards.push({ file: shardFile(shards.length), bytes: 0, images: 0 });
      }
      handle ??= await openLast();
      const shard = shards.at(-1) as { bytes: number; images: number };
      await handle.writeFile(record);
      const location = { shard: shards.length - 1, offset: shard.bytes };
      shard.bytes += record.length;
      shard.images++;
      return location;
    },
    async finish() {
      await close();
      return shards;
    },
    async [Symbol.asyncDispose]() {
      await handle?.close();
      handle = null;
    },
  };
}
