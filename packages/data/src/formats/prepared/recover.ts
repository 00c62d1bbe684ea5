import { existsSync } from 'node:fs';
import { readFile, rm, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import type { PreparedShard } from './manifest.ts';
import { shardFile } from './shard-writer.ts';
import { type WalkedRecord, walkShard } from './walk-shard.ts';

/**
 * Scans the shard files that an interrupted `circlet prepare` has left, truncates an incomplete last record (one
 * image), and finds the item to resume at. A record's `place` is its item index in the original data set.
 * @param endItemIndex The records from this item on are discarded too.
 * @param onRecord Receives each complete record, in order.
 */
export async function recoverShards(
  folder: string,
  endItemIndex: number,
  onRecord: (record: WalkedRecord, shard: number) => Promise<void>,
): Promise<{ shards: PreparedShard[]; nextItemIndex: number }> {
  const shards: PreparedShard[] = [];
  let nextItemIndex = 0;
  let numShards = 0;
  while (existsSync(join(folder, shardFile(numShards)))) numShards++;
  for (let shard = 0; shard < numShards; shard++) {
    const file = shardFile(shard);
    const path = join(folder, file);
    // Only the last shard needs its checksums verified, because each shard is flushed before the next one starts.
    const isLast = shard === numShards - 1;
    let [bytes, images] = [0, 0];
    for await (const record of walkShard(path, { verifyChecksums: isLast })) {
      if (record.place >= endItemIndex) {
        // The last shard is removed first, so that a crash leaves no gap.
        while (numShards > shard + 1) await rm(join(folder, shardFile(--numShards)));
        break;
      }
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
export async function recoverCorruptLog(
  path: string,
  nextItemIndex: number,
): Promise<{ line: string; place: number }[]> {
  if (!existsSync(path)) return [];
  const lines = (await readFile(path, 'utf8')).split('\n');
  return lines.flatMap((line) => {
    try {
      const { place } = JSON.parse(line) as { place: number };
      return Number.isInteger(place) && place >= 0 && place < nextItemIndex ? { line, place } : [];
    } catch {
      return []; // The last line may be truncated.
    }
  });
}
