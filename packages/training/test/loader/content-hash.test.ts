import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { memoryGroups } from '@circlet/collective';
import { contentDigest, type ImageDataset, openFolder } from '@circlet/data';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { contentHash } from '../../src/loader/content-hash.ts';

const NUM_IMAGES = 38;
let folder: string;
let dataset: ImageDataset;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'circlet-content-'));
  for (let image = 0; image < NUM_IMAGES; image++) {
    mkdirSync(join(folder, `class${image % 2}`), { recursive: true });
    const pgm = Buffer.concat([Buffer.from('P5\n4 4\n255\n'), Buffer.alloc(16, image)]);
    writeFileSync(join(folder, `class${image % 2}`, `${image}.pgm`), pgm);
  }
  dataset = await openFolder(folder);
  // An image that cannot be read has a place in the hash too.
  rmSync(join(folder, 'class1/7.pgm'));
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Hashes on one rank for each entry, and lists the images that they read. */
async function hashOn(ranks: readonly { known?: string; fingerprint?: string }[]) {
  const groups = memoryGroups(ranks.length, { generation: 1 });
  const read: number[] = [];
  const locate: ImageDataset['locate'] = (index) => {
    // Every rank looks at the first image's kind.
    if (index > 0) read.push(index);
    return dataset.locate(index);
  };
  const hashes = await Promise.all(
    groups.map((group, rank) => {
      const { known, fingerprint = dataset.fingerprint } = ranks[rank] ?? {};
      return contentHash({ ...dataset, fingerprint, locate }, known, { group });
    }),
  );
  for (const group of groups) await group[Symbol.asyncDispose]();
  return { hashes: [...new Set(hashes)], read: read.sort((a, b) => a - b) };
}

it.each([1, 3, 40])('reads each image once on %i ranks, and gives the hash that checkpoints hold', async (size) => {
  const { hashes, read } = await hashOn(Array.from({ length: size }, () => ({})));
  expect(hashes).toEqual([await contentDigest(dataset)]);
  expect(read).toEqual(Array.from({ length: NUM_IMAGES - 1 }, (_, index) => index + 1));
});

it('passes the hash on to a new worker, which reads nothing', async () => {
  const known = await contentDigest(dataset);
  expect(await hashOn([{}, { known }, {}])).toEqual({ hashes: [known], read: [] });
});

it('takes nothing from a rank that has other data', async () => {
  const [own, foreign] = [await contentDigest(dataset), 'f'.repeat(32)];
  expect((await hashOn([{}, { known: foreign, fingerprint: 'other' }])).hashes).toEqual([own, foreign]);
});
