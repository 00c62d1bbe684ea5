import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { keyedRandom } from '@circlet/data';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { openIndex } from '../src/index.ts';
import { photo, randomVector, range, vectorModel } from './support/inputs.ts';

it('leaves no byte of a removed item in any file', async () => {
  await using folder = await temporaryFolder();
  const location = join(folder.path, 'index');
  await using index = await openIndex(location, { model: vectorModel(128) });
  const random = keyedRandom(1);
  const secrets = new Map<number, Buffer[]>();
  for (let round = 0; round < 4; round++) {
    const items = await Promise.all(
      range(300 * round, 300 * round + 300).map(async (key) => ({
        vector: randomVector(128, key),
        label: `<label ${key}>`,
        metadata: { note: `<note ${key}>`.repeat(1 + random.below(key % 50 === 0 ? 5000 : 40)) },
        image: key % 10 === 0 ? await photo(key) : undefined,
      })),
    );
    const ids = await index.addAll(items);
    await index.calibrate();
    const database = new DatabaseSync(join(location, 'index.sqlite'));
    for (const [at, { label, metadata, image }] of items.entries()) {
      const row = database.prepare('SELECT vector FROM vectors WHERE id = ?').get(ids[at] as number);
      const vector = Buffer.from(row?.['vector'] as Uint8Array);
      const parts = [
        Buffer.from(label),
        Buffer.from(metadata.note.split('>')[0] + '>'),
        vector.subarray(0, 16),
        vector.subarray(-16),
      ];
      secrets.set(ids[at] as number, image === undefined ? parts : [...parts, image.subarray(-60, -20)]);
    }
    database.close();
    // Only the third round removes enough for the file to be compacted, which would hide what the others leave.
    const removed = [...secrets].filter(([id]) => id < 3 || random.below(round === 2 ? 8 : 30) === 0);
    const bytes = (): Buffer => Buffer.concat(readdirSync(location).map((name) => readFileSync(join(location, name))));
    const before = bytes();
    expect(removed.flatMap(([, parts]) => parts).filter((part) => !before.includes(part))).toEqual([]);
    await index.remove(removed.map(([id]) => id));
    const after = bytes();
    expect(removed.flatMap(([, parts]) => parts).filter((part) => after.includes(part))).toEqual([]);
    expect(after.length < before.length).toBe(round === 2);
    removed.forEach(([id]) => secrets.delete(id));
  }
});
