import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fingerprintOfFile, matchFingerprints } from '@circlet/data/copies';
import sharp from 'sharp';
import { expect, it } from 'vitest';
import { temporaryFolder } from '../../../../vitest.folders.ts';
import { groupPhotos, type IndexModel, openIndex } from '../src/index.ts';
import { openStore } from '../src/open-store.ts';
import { photo, pixelModel, randomVector, range } from './support/inputs.ts';

const model = pixelModel(8);

async function put(folder: string, thing: number, shot: number): Promise<string> {
  const path = join(folder, `${thing}-${shot}`);
  writeFileSync(path, await photo(thing, shot));
  return path;
}

it('follows the renames, merges, splits and removals that are made while it clusters', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(join(folder.path, 'index'), { model });
  const paths = await Promise.all(range(0, 18).map((at) => put(folder.path, at % 6, at)));
  await index.enrol(['a', 'b', 'c', 'c', 'd'].map((label, at) => ({ image: paths[at], label })));
  async function correct(): Promise<null> {
    await index.rename('a', 'Ann');
    await index.merge('b', 'Ann');
    await index.split(4);
    await index.remove({ label: 'd' });
    return null;
  }
  let corrected: Promise<null> | undefined;
  const store = await openStore(index.location, null);
  const target = { store, identify: () => (corrected ??= correct()) };
  const { images } = await groupPhotos(paths, model, {}, target).finally(() => store.close());
  const labels = ['Ann', 'Ann', 'c', 'group-1', null, 'group-2'];
  expect(images.map(({ label }) => label)).toEqual([...labels, ...labels, ...labels]);
  expect((await index.labels()).map(({ count }) => count)).toEqual([6, 3, 3, 3]);
});

it.each([true, false])('follows a photo whose path another has taken, which is grouped too: %s', async (isGrouped) => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(join(folder.path, 'index'), { model });
  const [old, path] = [await put(folder.path, 1, 0), join(folder.path, 'moved')];
  await index.add(old, { label: 'a' });
  renameSync(old, path);
  writeFileSync(old, await photo(2));
  await index.group(isGrouped ? [old, path] : [path]);
  expect(await index.list()).toMatchObject([{ path }]);
});

it('searches a photo again only for smaller faces than before', async () => {
  await using folder = await temporaryFolder();
  const path = await put(folder.path, 1, 0);
  const face = { box: [0, 0, 40, 40], landmarks: range(0, 10), score: 1, embedding: randomVector(64, 1) };
  const counts: number[][] = [];
  for (const minFaceSize of [50, 50, undefined, 50]) {
    const embedFaces: IndexModel['embedFaces'] = () => Promise.resolve(minFaceSize ? [] : [face]);
    await using index = await openIndex(join(folder.path, 'index'), {
      model: { ...model, faces: true, minFaceSize, embedFaces },
    });
    const { embedded, images } = await index.group([path]);
    counts.push([embedded, images.length]);
  }
  expect(counts).toEqual([
    [1, 0],
    [0, 0],
    [1, 1],
    [0, 1],
  ]);
});

it('takes filled-in forms of one design for different pictures', async () => {
  await using folder = await temporaryFolder();
  const paths: string[] = [];
  for (const at of range(0, 24)) {
    // Each form has one short stroke of its own.
    const page = await sharp(await photo(at % 6))
      .greyscale()
      .raw()
      .toBuffer();
    for (const pixel of [0, 1, 64, 65]) page[64 * 20 + 2 * at + pixel] = (page[64 * 20 + 2 * at + pixel] ?? 0) ^ 128;
    paths.push(join(folder.path, `${at}.png`));
    await sharp(page, { raw: { width: 64, height: 64, channels: 1 } }).toFile(paths[at] as string);
  }
  const fingerprints = await Promise.all(paths.map((path) => fingerprintOfFile(readFileSync(path))));
  expect(new Set(await matchFingerprints(Buffer.concat(fingerprints as Uint8Array[]))).size).toBe(6);
  await using index = await openIndex(join(folder.path, 'index'), { model });
  await index.group(paths);
  expect((await index.labels()).map(({ count }) => count)).toEqual([4, 4, 4, 4, 4, 4]);
  await index.move(1, 'other');
  expect((await index.suspects()).map(({ kind }) => kind)).not.toContain('copy');
});
