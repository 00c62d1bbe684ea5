import { existsSync } from 'node:fs';
import { readFile, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import type { PreparedShard } from './manifest.ts';
import { shardFile } from './shard-writer.ts';
import { type WalkedRecord, walkShard } from './walk-shard.ts';

/**
 * Scans the shard files that an interrupted `circlet prepare` has left, truncates an incomplete last record (one
 * image), and finds the item to resume at. A record's `place` is its item index in the original data set.
 * @param onRecord Receives each complete record, in order.
 */
export async function recoverShards(
  folder: string,
  onRecord: (record: WalkedRecord, shard: number) => Promise<void>,
): Promise<{ shards: PreparedShard[]; nextItemIndex: number }> {
  const shards: PreparedShard[] = [];
  let nextItemIndex = 0;
  for (let shard = 0; existsSync(join(folder, shardFile(shard))); shard++) {
    const file = shardFile(shard);
    const path = join(folder, file);
    // Only the last shard needs its checksums verified, because each shard is flushed before the next one starts.
    const isLast = !existsSync(join(folder, shardFile(shard + 1)));
    let [bytes, images] = [0, 0];
    for await (const record of walkShard(path, { verifyChecksums: isLast })) {
      await onRecord(record, shard);
      bytes = record.offset + record.bytes;
      nextItemIndex = record.place + 1;
      images++;
    }
    if ((await stat(path)).size > bytes) await truncate(path, bytes);
    shards.push({ file, bytes, images });
  }
  return { shards, nextItemIndex };
}

/** Returns the lines of the log of corrupt images that concern items before the resume point. */
export async function recoverCorruptLog(path: string, nextItemIndex: number): Promise<string[]> {
  if (!existsSync(path)) return [];
  const lines = (await readFile(path, 'utf8')).split('\n');
  return lines.filter((line) => {
    try {
      return (JSON.parse(line) as { place: number }).place < nextItemIndex;
    } catch {
      return false; // The last line may be truncated.
    }
  });
}
