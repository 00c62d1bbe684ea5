import { appendFileSync, linkSync, mkdirSync, readdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { tar } from '@circlet/testing/tar';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { distinctImages, findCopies } from '../src/copies/index.ts';
import { TextSet } from '../src/core/columns.ts';
import { imageDataset, type ImageDataset } from '../src/core/image-dataset.ts';
import { itemTable } from '../src/core/item-table.ts';
import { packImages, unpackImages } from '../src/core/packed-images.ts';
import { RunCache, type RunIdentity } from '../src/core/run-cache.ts';
import { openForRun } from '../src/formats/open-for-run.ts';
import { openRecordIO } from '../src/formats/recordio/open-recordio.ts';
import { insightFace } from '../src/formats/synthetic/write-record-io.ts';
import { openTableFile } from '../src/formats/table/read-table.ts';
import { keyedRandom, openDataset, splitDataset } from '../src/index.ts';
import { recordTraining } from '../src/record/index.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';
import { SAMPLES } from './support/samples.ts';

const contentsOf = ({ items, locate }: Pick<ImageDataset, 'items' | 'locate'>) =>
  items.map((item, index) => [{ ...item }, locate(index)]);

/** The index of a file that has just been written is not kept. */
function letFilesAge(): void {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 120_000 });
  onTestFinished(() => void vi.useRealTimers());
}

describe('columns', () => {
  it('a TextSet numbers strings as a Map does, across pages and with names that are not UTF-8', async () => {
    const odd = await fc.sample(fc.string({ unit: fc.constantFrom('a', 'é', '\udc80', '😀', '\0') }), {
      numRuns: 500,
      seed: 1,
    });
    const texts = [...odd, ...Array.from({ length: 200_000 }, (_, at) => `${at % 150_000}.jpg`), ...odd];
    const [set, map] = [new TextSet(), new Map<string, number>()];
    for (const text of texts) map.set(text, map.get(text) ?? map.size);
    expect(texts.filter((text) => set.add(text) !== map.get(text))).toEqual([]);
    expect([...map].filter(([text, index]) => set.at(index) !== text)).toEqual([]);
    expect(set.has('150000.jpg')).toBe(false);
  });

  it('packing keeps a set that is too large for an array of items', () => {
    const itemAt = (index: number) => ({
      id: `${index}.jpg`,
      classIndex: index % 7,
      ...(index % 2 === 0 && { sourceIndex: 0 }),
    });
    const locate = (index: number) =>
      ({
        kind: 'file',
        path: `/data/${index % 5 === 0 ? 'x' : index}.jpg`,
        ...(index % 3 === 0 && { box: [0, 0, index, 1.5] }),
      }) as const;
    const images = { items: itemTable(100_000, itemAt), locate };
    expect(JSON.stringify(contentsOf(unpackImages(packImages(images)))) === JSON.stringify(contentsOf(images))).toBe(
      true,
    );
  });

  it.each(SAMPLES)('packing keeps the items and locations of $kind', async ({ kind, files, path = '' }) => {
    await using folder = await tempFolder();
    for (const [name, contents] of Object.entries(files)) await folder.write(name, contents);
    const dataset = await openDataset(join(folder.path, path), { kind });
    const repacked = packImages({ items: dataset.items, locate: (index) => dataset.locate(index) });
    expect(contentsOf(unpackImages(repacked))).toEqual(contentsOf(dataset));
  });
});

describe('a table of several pieces', () => {
  const numRows = 60_000;
  // Most line breaks lie inside quotes, so pieces end there too.
  const noteOf = (row: number): string => `é, "${row}"${'\nline'.repeat(30)}`;
  const rowsOf = async (path: string) => {
    const table = await openTableFile(
      path,
      (cells) => (cells.includes('note') ? 2 : 0),
      () => null,
      {},
    );
    const rows: [number, string][] = [];
    await table.read([0, 1], (cells, row) => rows.push([row, cells[1]!]), 0);
    return rows;
  };

  it('keeps quoted line breaks and the numbers of its rows', async () => {
    await using folder = await tempFolder();
    const lines = Array.from({ length: numRows }, (_, at) => `${at}.jpg,"${noteOf(at).replaceAll('"', '""')}"\r\n`);
    const rows = await rowsOf(await folder.write('t.csv', `\ufeffpath,note\r\n${lines.join('')}`));
    expect(rows).toHaveLength(numRows);
    expect(rows.filter(([row, note], at) => row !== at + 2 || note !== noteOf(at)).slice(0, 3)).toEqual([]);
  });

  it('numbers the lines of JSON Lines', async () => {
    await using folder = await tempFolder();
    const lines = Array.from({ length: numRows }, (_, at) => JSON.stringify({ path: `${at}.jpg`, note: noteOf(at) }));
    const rows = await rowsOf(await folder.write('t.jsonl', lines.join('\n')));
    expect(rows).toHaveLength(numRows);
    expect(rows.filter(([row, note], at) => row !== at + 1 || note !== noteOf(at)).slice(0, 3)).toEqual([]);
  });
});

describe("a host's workers", () => {
  it('scan a RecordIO file once, and take its class records for no missing images', async () => {
    await using folder = await tempFolder();
    const { rec, idx } = insightFace(Array.from({ length: 100 }, () => Array.from({ length: 100 }, () => flatGrey(1))));
    const path = await folder.write('train.rec', rec);
    await folder.write('train.idx', idx);
    // The lock then looks as old as that of a worker which is too busy to touch it.
    letFilesAge();
    const workers = [vi.fn(), vi.fn(), vi.fn()];
    const cacheDir = join(folder.path, 'cache');
    const datasets = await Promise.all(workers.map((onProgress) => openRecordIO(path, { cacheDir, onProgress })));
    expect(workers.filter(({ mock }) => mock.calls.length > 0)).toHaveLength(1);
    expect(new Set(datasets.map(({ fingerprint }) => fingerprint)).size).toBe(1);
    expect(datasets[0]?.caveats).toEqual([]);
  });

  /** Opens a data set in a worker that has started just now, and tells whether it has scanned. */
  async function openIn(source: string, cacheDir: string, run: RunIdentity, startMs = Date.now() + 1) {
    const [cache, onProgress] = [new RunCache(run, cacheDir, startMs), vi.fn()];
    const dataset = await openForRun(source, { onProgress }, cache);
    return { cache, dataset, hasScanned: onProgress.mock.calls.length > 0 };
  }

  it('share the index of a table, which only a run that has trained with it takes again', async () => {
    await using folder = await tempFolder();
    const image = await folder.write('data/real/0.pgm', flatGrey(1));
    for (let at = 1; at < 100; at++) linkSync(image, join(folder.path, `data/real/${at}.pgm`));
    mkdirSync(join(folder.path, 'data/links'));
    const rows = Array.from({ length: 110 }, (_, label) => {
      symlinkSync('../real', join(folder.path, `data/links/${label}`));
      return Array.from({ length: 100 }, (_, at) => `links/${label}/${at}.pgm,${label},c${at % 3}\n`).join('');
    });
    const table = await folder.write('data/labels.csv', `path,label,camera\n${rows.join('')}`);
    const cacheDir = join(folder.path, 'cache');
    const run = { job: 'first', runDirectory: join('/runs', 'a') };
    const resume = { job: 'second', runDirectory: join('/runs', 'b'), resumePath: join('/runs', 'a', 'checkpoints') };
    const scans = async (identity: RunIdentity) => (await openIn(table, cacheDir, identity)).hasScanned;

    const startMs = Date.now();
    const workers = await Promise.all([1, 2, 3].map(() => openIn(table, cacheDir, run, startMs)));
    expect(workers.filter(({ hasScanned }) => hasScanned)).toHaveLength(1);
    for (const { dataset } of workers) {
      expect(dataset.fingerprint).toBe(workers[0]!.dataset.fingerprint);
      expect([{ ...dataset.items.at(10_999) }, dataset.locate(10_999)]).toEqual([
        { id: 'links/109/99.pgm', classIndex: 109, sourceIndex: 0 },
        { kind: 'file', path: join(folder.path, 'data/links/109/99.pgm') },
      ]);
    }
    expect(await scans(resume)).toBe(true);
    await workers[0]!.cache.adopt();
    expect([await scans(run), await scans(resume)]).toEqual([false, false]);
    expect(await scans({ job: 'a new run in the same folder', runDirectory: run.runDirectory })).toBe(true);
    expect(await scans(resume)).toBe(false);

    // A refused resume or another run scans an edited image. The backup is then copied over it, which no stamp shows.
    const edited = join(folder.path, 'data/real/7.pgm');
    for (const other of [resume, { job: 'other', runDirectory: join('/runs', 'c') }]) {
      renameSync(await folder.write('edited.pgm', 'of another size'), edited);
      const meanwhile = await openIn(table, cacheDir, other);
      expect(meanwhile.dataset.fingerprint).not.toBe(workers[0]!.dataset.fingerprint);
      if (other !== resume) await meanwhile.cache.adopt();
      writeFileSync(edited, flatGrey(1));
      const restored = await openIn(table, cacheDir, resume);
      expect(restored.dataset.fingerprint).toBe(workers[0]!.dataset.fingerprint);
      await restored.cache.adopt();
    }

    appendFileSync(table, 'real/0.pgm,new,c0\n');
    const longer = await openIn(table, cacheDir, resume);
    await longer.cache.adopt();
    expect([longer.hasScanned, await scans(resume)]).toEqual([true, false]);
    writeFileSync(join(folder.path, 'data/real/new.pgm'), flatGrey(2));
    expect(await scans(resume)).toBe(true);
  });

  it('keep the index of WebDataset shards for any later run, until a shard changes', async () => {
    await using folder = await tempFolder();
    const shardOf = (label: string) =>
      tar(
        Array.from({ length: 5_000 }, (_, at) => [
          { name: `${at}.cls`, data: label },
          { name: `${at}.pgm`, data: flatGrey(1) },
        ]).flat(),
      );
    for (const label of ['1', '2']) await folder.write(`data/${label}.tar`, shardOf(label));
    letFilesAge();
    const cacheDir = join(folder.path, 'cache');
    const open = (job: string) => openIn(join(folder.path, 'data'), cacheDir, { job, runDirectory: job });
    const [first, second] = [await open('a'), await open('b')];
    expect([first.hasScanned, second.hasScanned]).toEqual([true, false]);
    expect(contentsOf(second.dataset)).toEqual(contentsOf(await openDataset(join(folder.path, 'data'))));
    await folder.write('data/2.tar', shardOf('3'));
    expect((await open('c')).dataset.classes).toEqual(['1', '3']);
    expect(readdirSync(cacheDir)).toHaveLength(1);
  });
});

describe('42 million images of 2 million classes', () => {
  const [numImages, perClass] = [42_000_000, 21];
  const classIndices = new Int32Array(numImages).map((_, index) => index / perClass);
  let numLocated = 0;
  const dataset = imageDataset({
    name: 'made up',
    classes: Array.from({ length: numImages / perClass }, (_, index) => String(index).padStart(7, '0')),
    items: { ...itemTable(numImages, (index) => ({ id: `${index}`, classIndex: classIndices[index]! })), classIndices },
    notes: [],
    fingerprint: '',
    locate(index) {
      numLocated++;
      // The first image of the first held-out class is a copy of the first training image.
      const random = keyedRandom(index === 499_999 * perClass ? 0 : index);
      const pixels = Buffer.from(Array.from({ length: 16 }, () => random.below(256)));
      return { kind: 'memory', path: `${index}`, contents: Buffer.concat([Buffer.from('P5 4 4 255\n'), pixels]) };
    },
  });
  const split = splitDataset(dataset, { unseenEvery: 500_000, unseenBy: 'class' });

  it('are searched for copies by a sample, which the note states', async () => {
    const { copies, note } = await distinctImages(split.unseen!, { trained: [split.train], maxTrained: 1_000 });
    expect(copies?.ofTrainingImages).toBe(1);
    expect(note).toContain('1,000 of the 41,999,916 training images');
    await expect(findCopies(dataset)).rejects.toThrow(failure('CIRCLET_DATA_OPTIONS', 13_900_000));
  });

  it('are recorded with the names of all classes, from a bounded number of reads', async () => {
    numLocated = 0;
    const [run] = (await recordTraining(split)).runs;
    expect(run?.trained).toHaveLength(split.train.classes.length);
    expect(run?.trained.filter(({ images }) => images !== '')).toHaveLength(100_000);
    expect(numLocated).toBeLessThan(102_000);
  });
});
