import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fingerprintOfFile, matchFingerprints } from '@circlet/data/copies';
import { temporaryFolder } from '@circlet/testing/folders';
import sharp from 'sharp';
import { expect, it } from 'vitest';
import { groupPhotos, type IndexModel, openIndex } from '../src/index.ts';
import { curatorOf } from '../src/internal.ts';
import { labelParts } from '../src/label-parts.ts';
import { openStore } from '../src/open-store.ts';
import { photo, pixelModel, randomVector, range, sideBySide, tagged, views } from './support/inputs.ts';

const model = pixelModel(8);

const unit = (vector: Float32Array): Float32Array => vector.map((value) => value / Math.hypot(...vector));

async function put(folder: string, thing: number, shot: number): Promise<string> {
  const path = join(folder, `${thing}-${shot}`);
  writeFileSync(path, await photo(thing, shot));
  return path;
}

it('follows the renames, merges, splits and removals that are made while it clusters', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(join(folder.path, 'index'), { model });
  const paths = await Promise.all(range(0, 18).map((at) => put(folder.path, at % 6, at)));
  await using unedited = await openIndex(join(folder.path, 'unedited'), { model });
  for (const one of [index, unedited]) {
    await one.enrol(['a', 'b', 'c', 'c', 'd'].map((label, at) => ({ image: paths[at], label })));
  }
  async function correct(): Promise<null> {
    await index.rename('a', 'Ann');
    await index.merge('b', 'Ann');
    await index.split(4);
    await index.remove({ label: 'd' });
    return null;
  }
  let corrected: Promise<null> | undefined;
  const store = await openStore(index.location, null);
  async function identify(vector: Float32Array): Promise<string | null> {
    await (corrected ??= correct());
    return (await unedited.identify(vector, { threshold: 0.7 })).label;
  }
  const target = { store, identify };
  const { images } = await groupPhotos(paths, model, {}, target).finally(() => store.close());
  const labels = ['Ann', 'Ann', 'c', 'group-1', null, 'group-2'];
  expect(images.map(({ label }) => label)).toEqual([...labels, ...labels, ...labels]);
  expect((await index.labels()).map(({ count }) => count)).toEqual([6, 3, 3, 3]);
});

it('gives a label only to what the index identifies, although the rest of the cluster has it', async () => {
  const parts = views(64, range(0, 8), 6).map(({ vector, label }, at) => ({
    vector: unit(vector as Float32Array),
    ...(at % 6 < 3 && { label }),
  }));
  const photos = parts.map((part) => ({ parts: [part], fingerprint: null, isNew: true }));
  const known = [3, 4, 9].map((at) => parts[at]?.vector);
  const identify = (vector: Float32Array) => Promise.resolve(known.includes(vector) ? 'identified' : null);
  const labels = await labelParts(photos, { identify });
  const found = parts.map((part) => labels.get(part)?.replace(/\d+$/, 'N'));
  expect(found.slice(3, 6)).toEqual(['identified', 'identified', undefined]);
  expect(found.slice(9, 12)).toEqual(['identified', 'group-N', 'group-N']);
});

it('makes the groups that nobody has edited anew at a given threshold, without embedding again', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(join(folder.path, 'index'), { model });
  const paths = await Promise.all(range(0, 15).map((at) => put(folder.path, at % 5, at)));
  await index.group(paths);
  await index.rename('group-1', 'Ann');
  await index.remove((await index.list({ label: 'group-2' }))[0]?.id as number);
  const countsAt = async (threshold: number): Promise<number[]> => {
    expect(await index.group(paths, { threshold })).toMatchObject({ embedded: 0, removed: { length: 1 } });
    return (await index.labels()).map(({ count }) => count);
  };
  expect([await countsAt(-1), await countsAt(1), await countsAt(0.5)]).toEqual([[3, 11], [3], [3, 3, 3, 3, 2]]);
  await expect(index.group(paths, { threshold: 2 })).rejects.toThrow('a threshold from -1 to 1');

  const cache = join(folder.path, 'cache');
  expect(await groupPhotos(paths, model, { cache })).toMatchObject({ embedded: 15 });
  const { embedded, images } = await groupPhotos(paths, model, { cache, threshold: 0.5 });
  expect([embedded, new Set(images.map(({ label }) => label)).size]).toEqual([0, 5]);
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

it('names one lone face of a tagged photo, and does not bring it back after its removal', async () => {
  await using folder = await temporaryFolder();
  const path = join(folder.path, 'two.png');
  writeFileSync(path, await sideBySide(1, 2));
  const faces = [0, 64].map((left) => ({
    box: [left, 0, left + 64, 64],
    landmarks: [22, 29, 42, 29, 32, 41, 24, 52, 40, 52].map((value, at) => value + (at % 2 ? 0 : left)),
    score: 1,
    embedding: randomVector(64, left),
  }));
  const embedFaces: IndexModel['embedFaces'] = () => Promise.resolve(faces);
  await using index = await openIndex(join(folder.path, 'index'), { model: { ...model, faces: true, embedFaces } });
  const { alone } = curatorOf(index);
  await index.group([path]);
  writeFileSync(path, await tagged(readFileSync(path)));
  const [first, second] = (await alone.list('')).keys as [string, string];
  const crop = await alone.image(second);
  await alone.name([second], 'Ann');
  expect(await index.list()).toMatchObject([{ label: 'Ann', box: faces[1]?.box, isChosen: true }]);
  expect([await index.image(1), (await alone.list('')).keys]).toEqual([crop, [first]]);
  expect(await index.group([path])).toMatchObject({ embedded: 0, images: [{ label: 'Ann' }, { label: null }] });
  await index.remove(1);
  expect(await index.group([path])).toMatchObject({ embedded: 0, images: [{ box: faces[0]?.box }] });
});
