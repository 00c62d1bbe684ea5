import { readdirSync, readFileSync, renameSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openRecordIO } from '../src/formats/recordio/open-recordio.ts';
import { insightFace } from '../src/formats/synthetic/write-record-io.ts';
import { tempFolder } from './support/files.ts';

const setOf = (numClasses: number) =>
  insightFace(Array.from({ length: numClasses }, () => Array.from({ length: 100 }, () => Uint8Array.of(1, 2, 3, 4))));

it('walks a large set once, and again when it or its cache has changed', async () => {
  await using folder = await tempFolder();
  const { rec, idx } = setOf(100);
  const path = await folder.write('set/train.rec', rec);
  await folder.write('set/train.idx', idx);
  utimesSync(path, 1_000, 1_000);
  // The index of a file that has just been written is not kept.
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 60_000 });
  onTestFinished(() => void vi.useRealTimers());
  const cacheDir = join(folder.path, 'cache');
  const open = async (cache = cacheDir) => {
    const onProgress = vi.fn();
    const dataset = await openRecordIO(path, { cacheDir: cache, onProgress });
    const { fingerprint, classes, caveats, items } = dataset;
    const contents = { fingerprint, classes, caveats, last: [{ ...items.at(9_999) }, dataset.locate(9_999)] };
    return { wasWalked: onProgress.mock.calls.length > 0, contents };
  };
  const first = await open();
  expect(first.wasWalked).toBe(true);
  expect(await open()).toEqual({ ...first, wasWalked: false });

  const entry = join(cacheDir, readdirSync(cacheDir)[0]!);
  writeFileSync(entry, readFileSync(entry).fill(7, 50_000, 50_100));
  expect(await open()).toEqual(first);
  // A file stands where this cache would be.
  expect(await open(join(path, 'cache'))).toEqual(first);

  // The first label changes, and the file keeps its size and its modification time.
  const { ctimeMs } = statSync(path);
  rec.writeFloatLE(5, 12);
  while (statSync(path).ctimeMs === ctimeMs) writeFileSync(path, rec);
  utimesSync(path, 1_000, 1_000);
  expect((await open()).contents.fingerprint).not.toBe(first.contents.fingerprint);
});

it('keeps the index of each host that has its own file under one path, until a month has passed without a use', async () => {
  await using folder = await tempFolder();
  const [cacheDir, data] = [join(folder.path, 'cache'), join(folder.path, 'data')];
  for (const host of ['a', 'b', 'c']) await folder.write(`${host}/train.rec`, setOf(100).rec);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 60_000 });
  onTestFinished(() => void vi.useRealTimers());
  const wasWalkedOn = async (host: string) => {
    // Renaming a folder leaves the inodes and times of its files as they are.
    renameSync(join(folder.path, host), data);
    const onProgress = vi.fn();
    await openRecordIO(data, { cacheDir, onProgress });
    renameSync(data, join(folder.path, host));
    return onProgress.mock.calls.length > 0;
  };
  const walks = [];
  for (const host of ['a', 'b', 'a', 'b']) walks.push(await wasWalkedOn(host));
  expect(walks).toEqual([true, true, false, false]);

  vi.setSystemTime(Date.now() + 31 * 24 * 3_600_000);
  expect([await wasWalkedOn('a'), await wasWalkedOn('c')]).toEqual([false, true]);
  expect(readdirSync(cacheDir)).toHaveLength(2);
  expect(await wasWalkedOn('a')).toBe(false);
});

it.each([
  [2 ** 24 - 1, []],
  [20_260_001, [expect.stringMatching(/1 labels? .*float32/) as string]],
])('warns of the label %i only if float32 may have merged it with others', async (label, caveats) => {
  await using folder = await tempFolder();
  const { rec } = insightFace([[Uint8Array.of(1, 2, 3, 4)], [Uint8Array.of(1, 2, 3, 4)]]);
  rec.writeFloatLE(label, rec.indexOf(Buffer.of(1, 2, 3, 4)) - 20);
  const dataset = await openRecordIO(await folder.write('train.rec', rec));
  expect(dataset.caveats.filter((text) => text.includes('float32'))).toEqual(caveats);
});
