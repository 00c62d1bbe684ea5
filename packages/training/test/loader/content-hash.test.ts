import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { memoryGroups } from '@circlet/collective';
import { contentDigest, type ImageDataset, openFolder } from '@circlet/data';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type ContentHash, contentHash } from '../../src/loader/content-hash.ts';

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
async function hashOn(
  ranks: readonly { known?: ContentHash; fingerprint?: string; copy?: string }[],
  checksCopies = false,
) {
  const groups = memoryGroups(ranks.length, { generation: 1 });
  const read: number[] = [];
  const locateIn =
    (copy: string): ImageDataset['locate'] =>
    (index) => {
      // Every rank looks at the first image's kind.
      if (index > 0) read.push(index);
      const { path } = dataset.locate(index) as { path: string };
      return { kind: 'file', path: path.replace(folder, copy) };
    };
  const results = await Promise.all(
    groups.map((group, rank) => {
      const { known, fingerprint = dataset.fingerprint, copy = folder } = ranks[rank] ?? {};
      return contentHash({ ...dataset, fingerprint, locate: locateIn(copy) }, known, { group, checksCopies });
    }),
  );
  for (const group of groups) await group[Symbol.asyncDispose]();
  return { hashes: [...new Set(results.map(({ hash }) => hash))], read: read.sort((a, b) => a - b) };
}

it.each([1, 3, 40])('reads each image once on %i ranks, and gives the hash that checkpoints hold', async (size) => {
  const { hashes, read } = await hashOn(Array.from({ length: size }, () => ({})));
  expect(hashes).toEqual([await contentDigest(dataset)]);
  expect(read).toEqual(Array.from({ length: NUM_IMAGES - 1 }, (_, index) => index + 1));
});

it('passes the hash on to a new worker, which reads nothing', async () => {
  const known = await contentDigest(dataset);
  expect(await hashOn([{}, { known: { hash: known, coversCopy: true } }, {}])).toEqual({ hashes: [known], read: [] });
});

it('takes nothing from a rank that has other data', async () => {
  const [own, foreign] = [await contentDigest(dataset), 'f'.repeat(32)];
  expect((await hashOn([{}, { known: { hash: foreign, coversCopy: true }, fingerprint: 'other' }])).hashes).toEqual([
    own,
    foreign,
  ]);
});

it('reads one shared copy once before a resume', async () => {
  expect((await hashOn([{}, {}, {}], true)).read).toHaveLength(NUM_IMAGES - 1);
});

it.each([0, 19, NUM_IMAGES - 1])('notices before a resume that one copy has another image %i', async (index) => {
  const [copy, hash] = [mkdtempSync(join(tmpdir(), 'circlet-copy-')), await contentDigest(dataset)];
  onTestFinished(() => rmSync(copy, { recursive: true }));
  cpSync(folder, copy, { recursive: true });
  const known = { hash, coversCopy: true };
  const ranks = [{ known }, { known }, { copy }, { copy }];
  expect((await hashOn(ranks, true)).hashes).toEqual([hash]);
  const { path } = dataset.locate(index) as { path: string };
  writeFileSync(path.replace(folder, copy), Buffer.concat([Buffer.from('P5\n4 4\n255\n'), Buffer.alloc(16, 255)]));
  expect((await hashOn(ranks, true)).hashes).not.toEqual([hash]);
});
