// An image that was skipped for a fault of the disk leaves no lasting trace.
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isStorageOutage } from '@circlet/common';
import { failure, naming } from '@circlet/testing/matchers';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { imageFingerprints } from '../src/copies/fingerprints.ts';
import { readsOf, SkippedRead } from '../src/core/read-or-skip.ts';
import { watchDisk } from '../src/core/retry-read.ts';
import { RunCache } from '../src/core/run-cache.ts';
import { imageDigests, imageFile, imageLoader, openDataset, prepareDataset, subset } from '../src/index.ts';
import { recordTraining } from '../src/record/training-record.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';

let onWarning = (): void => undefined;
beforeEach(() => {
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
  onWarning = () => undefined;
  const watch = watchDisk({ warn: () => onWarning() });
  return () => watch[Symbol.dispose]();
});
afterEach(() => void vi.unstubAllEnvs());

/** Twelve images in six classes. Even root cannot open a link to itself, which stands in for a bad sector. */
async function photos() {
  const folder = await tempFolder();
  for (let at = 0; at < 12; at++) await folder.write(`photos/c${at >> 1}/${at % 2}.pgm`, flatGrey(10 * at));
  const dataset = await openDataset(join(folder.path, 'photos'));
  const pathOf = (item: number) => dataset.locate(item).path;
  return {
    ...folder,
    dataset,
    pathOf,
    fail(...items: number[]) {
      for (const path of items.map(pathOf)) {
        renameSync(path, `${path}.away`);
        symlinkSync(path, path);
      }
    },
    mend: (...items: number[]) => items.map(pathOf).forEach((path) => renameSync(`${path}.away`, path)),
    prepare: (name: string) => prepareDataset(dataset, { folder: join(folder.path, name), shardBytes: 200 }),
    filesOf: (name: string) =>
      readdirSync(join(folder.path, name)).map((file) => [file, readFileSync(join(folder.path, name, file), 'hex')]),
  };
}

const OPTIONS = { shape: { height: 1, width: 1, channels: 1 }, seed: 1, cache: false } as const;
const request = (...items: number[]) => ({ items: Int32Array.from(items), augment: null });

it('replaces and lists such an image, and loads it again once it can be read', async () => {
  await using disk = await photos();
  await using loader = imageLoader(disk.dataset, { ...OPTIONS, maxBroken: 1 });
  disk.fail(2);
  for (const _ of [1, 2]) expect([...(await loader.load(request(2, 4))).images]).toEqual([30, 40]);
  expect(loader.skipped).toEqual([{ id: 'c1/0.pgm', reason: naming('ELOOP') }]);
  expect(loader.isUnusable?.(2)).toBe(false);
  disk.mend(2);
  expect([...(await loader.load(request(2, 4))).images]).toEqual([20, 40]);
  // It no longer counts towards the limit.
  disk.fail(4);
  expect([...(await loader.load(request(4))).images]).toEqual([50]);
});

it('blames the data for too many unreadable images only if the corrupt ones suffice', async () => {
  await using disk = await photos();
  await using loader = imageLoader(disk.dataset, { ...OPTIONS, maxBroken: 1 });
  disk.fail(0);
  for (const item of [2, 4]) writeFileSync(disk.pathOf(item), 'no image');
  await loader.load(request(0));
  expect(isStorageOutage(await loader.load(request(2)).catch((error: unknown) => error))).toBe(true);
  await expect(loader.load(request(4))).rejects.toThrow(failure('CIRCLET_DATA_TOO_MANY_BROKEN', 'found 2'));
  expect(loader.isUnusable?.(2)).toBe(true);
});

it('does not wait for a deleted file that is read without its data set', async () => {
  await using disk = await photos();
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '1');
  onWarning = vi.fn();
  rmSync(disk.pathOf(0));
  await expect(imageFile(disk.dataset.locate(0), {})).rejects.toThrow('ENOENT');
  expect(onWarning).not.toHaveBeenCalled();
});

it.each([
  ['a loose file', ['c0/0.pgm', 'c1/0.pgm', 'c2/0.pgm']],
  ['a small folder', ['c0', 'c1', 'c2']],
])('skips all of %s only if other sources of the command can be read', async (_what, names) => {
  await using disk = await photos();
  const open = (name: string) => openDataset(join(disk.path, 'photos', name), { allowLooseImages: true });
  const sources = await Promise.all(names.map(open));
  for (const source of sources.slice(1)) readsOf(source).shareWith(readsOf(sources[0]!));
  const read = () => imageFile(sources[1]!.locate(0), {}, sources[1]);
  disk.fail(0, 1, 2, 3, 4, 5);
  await expect(read()).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE', 'ELOOP'));
  disk.mend(0, 1, 4, 5);
  await expect(read()).rejects.toThrow(SkippedRead);
});

it('takes a larger source that fails as a whole for an outage, although another can be read', async () => {
  await using disk = await photos();
  for (let at = 0; at < 17; at++) await disk.write(`more/${at}.pgm`, flatGrey(at));
  const path = join(disk.path, 'more');
  const more = await openDataset(path, { allowLooseImages: true });
  readsOf(more).shareWith(readsOf(disk.dataset));
  renameSync(path, `${path}.away`);
  symlinkSync(path, path);
  await expect(imageFile(more.locate(0), {}, more)).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE', 'ELOOP'));
});

it('blames the disk if it has withheld all images of a tiny set', async () => {
  await using disk = await photos();
  const tiny = subset(disk.dataset, [0], 'tiny', '');
  disk.fail(0, 1);
  await using loader = imageLoader(tiny, OPTIONS);
  await expect(loader.load(request(0))).rejects.toSatisfy(isStorageOutage);
  await expect(prepareDataset(tiny, { folder: join(disk.path, 'set') })).rejects.toSatisfy(isStorageOutage);
});

it.each([0, 5, 11])('leaves image %i out of a prepared set, which then never changes', async (item) => {
  await using disk = await photos();
  const warnings: string[] = [];
  using _watch = watchDisk({ warn: (text) => text.includes('--out') && warnings.push(text) });
  disk.fail(item);
  const lacking = await disk.prepare('set');
  const files = disk.filesOf('set');
  expect(lacking).toMatchObject({ images: 11, broken: 1 });
  expect(lacking?.from).not.toHaveProperty('content');
  expect([await disk.prepare('set'), warnings.length]).toEqual([lacking, 0]);
  disk.mend(item);
  expect([await disk.prepare('set'), warnings.length, disk.filesOf('set')]).toEqual([lacking, 1, files]);
  expect(await disk.prepare('other')).toMatchObject({ images: 12, broken: 0 });
  // Nothing can be locked in a read-only folder, for which this stands.
  mkdirSync(join(disk.path, 'set/.preparing.lock'));
  expect(await disk.prepare('set')).toEqual(lacking);
});

it('waits in full for the images of a prepared set', async () => {
  await using disk = await photos();
  using setPolicy = vi.spyOn(readsOf(disk.dataset), 'setPolicy');
  await disk.prepare('set');
  expect(setPolicy).toHaveBeenCalledWith({ patience: Infinity });
});

it('keeps a set whose corrupt image was repaired, and refuses one whose other images have changed', async () => {
  await using disk = await photos();
  writeFileSync(disk.pathOf(5), 'no image');
  const lacking = await disk.prepare('set');
  writeFileSync(disk.pathOf(5), flatGrey(50));
  expect(await disk.prepare('set')).toEqual(lacking);
  writeFileSync(disk.pathOf(6), flatGrey(1));
  await expect(disk.prepare('set')).rejects.toThrow(failure('CIRCLET_DATA_PREPARE', 'c3/0.pgm has changed'));
});

it('names a skipped image of a prepared set without reading its record', async () => {
  await using disk = await photos();
  await disk.prepare('set');
  const set = await openDataset(join(disk.path, 'set'));
  const { path } = set.locate(0);
  rmSync(path);
  symlinkSync(path, path);
  await using loader = imageLoader(set, OPTIONS);
  await loader.load(request(0));
  expect(loader.skipped[0]).toEqual({ id: naming('record at byte'), reason: naming('ELOOP') });
});

it('keeps a whole prepared set although an image of its source can no longer be read', async () => {
  await using disk = await photos();
  const whole = await disk.prepare('set');
  disk.fail(3);
  expect(await disk.prepare('set')).toEqual(whole);
});

it('adds an image to an unfinished set, but does not give up a stored image for it', async () => {
  await using disk = await photos();
  await disk.prepare('healthy');
  disk.fail(2);
  const onProgress = ({ numDone }: { numDone: number }) => {
    if (numDone > 0) throw new Error('killed');
  };
  const options = { folder: join(disk.path, 'set'), shardBytes: 200, onProgress };
  await expect(prepareDataset(disk.dataset, options)).rejects.toThrow('killed');
  const before = disk.filesOf('set');
  disk.mend(2);
  disk.fail(7);
  await expect(disk.prepare('set')).rejects.toSatisfy(isStorageOutage);
  expect(disk.filesOf('set')).toEqual(before);
  disk.mend(7);
  await disk.prepare('set');
  expect(disk.filesOf('set')).toEqual(disk.filesOf('healthy'));
});

it('hashes an image that has returned by the end of the pass', async () => {
  await using disk = await photos();
  const expected = await imageDigests(disk.dataset);
  disk.fail(3);
  onWarning = () => disk.mend(3);
  expect(await imageDigests(disk.dataset)).toEqual(expected);
});

it("records the class of unread images as trained, and does not claim to know all of a run's images", async () => {
  await using disk = await photos();
  disk.fail(2, 3);
  const { runs } = await recordTraining({ train: disk.dataset, unseen: null });
  expect([runs[0]?.trained.length, runs[0]?.hasAllImages]).toEqual([6, false]);
});

it('caches nothing that lacks an image', async () => {
  await using disk = await photos();
  const cache = new RunCache({ job: 'job', runDirectory: 'run' }, join(disk.path, 'cache'));
  cache.watch(disk.dataset.reads!);
  const build = () => imageFingerprints(disk.dataset);
  const get = () => cache.get({ format: 'test', key: 1, build, isWorthKeeping: () => true });
  disk.fail(3);
  const lacking = [...(await get())];
  disk.mend(3);
  expect([...(await get())]).not.toEqual(lacking);
  rmSync(join(disk.path, 'photos'), { recursive: true });
  await expect(get()).resolves.toBeDefined();
});
