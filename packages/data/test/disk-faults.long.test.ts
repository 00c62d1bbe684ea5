// The invariant: whichever call to the file system fails for a moment, every reader returns what it does without the fault.
import { randomBytes } from 'node:crypto';
import { cpSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { isStorageOutage } from '@circlet/common';
import { failure } from '@circlet/testing/matchers';
import { tar } from '@circlet/testing/tar';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { watchDisk } from '../src/core/retry-read.ts';
import { imageDigests, openDataset, prepareDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';
import { SAMPLES } from './support/samples.ts';
import { zip } from './support/zip.ts';

const disk = vi.hoisted(() => {
  const state = {
    isBad: (_path: string, _offset: unknown) => false,
    root: '\0',
    numCalls: 0,
    fails: (_call: number) => false,
    code: 'EIO',
    errno: -5,
  };
  /** Counts a call that concerns the data, and throws if it is to fail. A number is a file descriptor. */
  const call = (syscall: string, target: unknown, offset?: unknown) => {
    const path = typeof target === 'number' ? undefined : String(target);
    if (state.root === '\0' || path?.startsWith(state.root) === false) return;
    if (!state.fails(state.numCalls++) && !state.isBad(path ?? '', offset)) return;
    const { code, errno } = state;
    const message = `${code}: ${code === 'EIO' ? 'i/o error' : code}, ${syscall}${path ? ` '${path}'` : ''}`;
    throw Object.assign(new Error(message), { code, errno, syscall }, path && { path });
  };
  return Object.assign(state, { call });
});

type Call = (...args: unknown[]) => unknown;

vi.mock('node:fs', async (original) => {
  const fs = await original<Record<string, Call>>();
  const faulty = (name: string): Call => {
    const wrapper: Call = (...args) => {
      disk.call(name.replace('Sync', ''), args[0], args[4]);
      return fs[name]!(...args);
    };
    // The symbols tell `promisify` how to name the results.
    for (const key of Object.getOwnPropertySymbols(fs[name])) Reflect.set(wrapper, key, Reflect.get(fs[name]!, key));
    return wrapper;
  };
  const names = ['open', 'read', 'stat', 'lstat', 'fstat', 'readdir', 'readFile'].flatMap((name) => [
    name,
    `${name}Sync`,
  ]);
  const existsSync: Call = (path) => {
    try {
      disk.call('access', path);
    } catch {
      return false;
    }
    return fs['existsSync']!(path);
  };
  return { ...fs, ...Object.fromEntries(names.map((name) => [name, faulty(name)])), existsSync };
});

vi.mock('node:fs/promises', async (original) => {
  const fs = await original<Record<string, Call>>();
  const faulty =
    (name: string, real: Call, path?: unknown): Call =>
    async (...args) => {
      disk.call(name, path ?? args[0], args[3]);
      return await real(...args);
    };
  const open: Call = async (...args) => {
    const file = (await faulty('open', fs['open']!)(...args)) as Record<string, Call>;
    for (const name of ['read', 'stat']) file[name] = faulty(name, file[name]!.bind(file), args[0]);
    return file;
  };
  return {
    ...fs,
    ...Object.fromEntries(['stat', 'readdir', 'readFile'].map((name) => [name, faulty(name, fs[name]!)])),
    open,
  };
});

afterEach(() => {
  Object.assign(disk, { root: '\0', fails: () => false, isBad: () => false, code: 'EIO', errno: -5 });
  vi.unstubAllEnvs();
});

const [first, second] = [flatGrey(1), flatGrey(2)];
const members = [
  { name: 'a/1.pgm', data: first },
  { name: 'b/2.pgm', data: second },
];
const loose = { 'images/a/1.pgm': first, 'images/b/2.pgm': second, 'images/b/unlisted.pgm': second };
const { pickles } = JSON.parse(readFileSync(new URL('golden/pickles.json', import.meta.url), 'utf8')) as {
  pickles: Record<string, string>;
};
const CASES: readonly { kind: string; files: Record<string, string | Uint8Array>; path?: string }[] = [
  // CFP's second protocol has the same reader, and cannot be detected.
  ...SAMPLES.filter(({ kind }) => kind !== 'cfp-ff'),
  { kind: 'zip', files: { 'set.zip': zip(members) }, path: 'set.zip' },
  { kind: 'tar', files: { 'set.tar': tar(members) }, path: 'set.tar' },
  { kind: 'tar.gz', files: { 'set.tar.gz': gzipSync(tar(members)) }, path: 'set.tar.gz' },
  { kind: 'table', files: { ...loose, 'labels.csv': 'path,label\na/1.pgm,x\nB/2,y\na/1.pgm,x\n' }, path: 'labels.csv' },
  {
    kind: 'folder with a table',
    files: { 'a/1.pgm': first, 'b/2.pgm': second, 'l.csv': 'path,label\na/1.pgm,x\nb/2.pgm,y' },
  },
  {
    kind: 'verification set',
    files: { 'pairs.bin': Buffer.from(pickles['py3-bytes-2']!, 'base64') },
    path: 'pairs.bin',
  },
  { kind: 'prepared', files: loose, path: 'prepared' },
  { kind: 'Parquet', files: {}, path: 'hub' },
];

async function contentsOf(source: string, cacheDir: string) {
  const dataset = await openDataset(source, { cacheDir });
  const { fingerprint, classes, caveats, notes, items } = dataset;
  return { fingerprint, classes, caveats, notes, ids: items.map(({ id }) => id), digests: await imageDigests(dataset) };
}

describe.each(CASES)('$kind', ({ kind, files, path = '' }) => {
  it('is read whole after any one call has failed, and names the fault if the disk stays down', async () => {
    await using folder = await tempFolder();
    const root = join(folder.path, 'data');
    for (const [name, contents] of Object.entries(files)) await folder.write(`data/${name}`, contents);
    const source = join(root, path);
    if (kind === 'prepared') await prepareDataset(await openDataset(join(root, 'images')), { folder: source });
    if (kind === 'Parquet') cpSync(new URL('golden/hub-parquet', import.meta.url), source, { recursive: true });
    const read = (fails: (call: number) => boolean) => {
      Object.assign(disk, { root, numCalls: 0, fails });
      return contentsOf(source, join(folder.path, 'cache'));
    };
    using _quiet = watchDisk({ warn: () => undefined });
    // The first reading fills the caches.
    await read(() => false);
    const expected = await read(() => false);
    expect(expected.digests).not.toContain(null);
    const { numCalls } = disk;
    for (let failing = 0; failing < numCalls; failing++) {
      expect(await read((call) => call === failing), `call ${failing}`).toEqual(expected);
    }
    vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
    for (let failing = 0; failing < numCalls; failing++) {
      const error: unknown = await read((call) => call >= failing).catch((thrown: unknown) => thrown);
      expect(error, `call ${failing}`).toEqual(failure('CIRCLET_DATA_UNREADABLE', 'EIO: i/o error', folder.path));
      expect(isStorageOutage(error)).toBe(true);
    }
  });
});

it('names a stale NFS handle, for which Node has only a number', async () => {
  await using folder = await tempFolder();
  await folder.write('a/1.pgm', first);
  const errno = -constants.errno.ESTALE;
  Object.assign(disk, { root: folder.path, fails: () => true, code: `Unknown system error ${errno}`, errno });
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
  await expect(openDataset(folder.path)).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE', 'ESTALE'));
});

it.each([
  ['open', 'is skipped at once', (call: number) => call === 0, true],
  ['read', 'is read again', (call: number) => call === 2, false],
  ['open and stat', 'is read again', (call: number) => call < 2, false],
])('a file that is forbidden in %s %s', async (_calls, _outcome, fails, isSkipped) => {
  await using folder = await tempFolder();
  await folder.write('a/1.pgm', first);
  const dataset = await openDataset(folder.path);
  using _quiet = watchDisk({ warn: () => undefined });
  Object.assign(disk, { root: folder.path, numCalls: 0, fails, code: 'EACCES', errno: -13 });
  expect((await imageDigests(dataset))[0] === null).toBe(isSkipped);
});

describe('a lasting fault in a part of the data', () => {
  // Each image fills a sector.
  const images = Array.from({ length: 32 }, (_, at) => ({
    name: `c${at >> 2}/${at % 4}.pgm`,
    data: Buffer.concat([flatGrey(at), randomBytes(4_096)]),
  }));

  async function unreadableIn(source: string, isBad: typeof disk.isBad): Promise<number[]> {
    await using folder = await tempFolder();
    for (const { name, data } of images) await folder.write(`loose/${name}`, data);
    await folder.write('set.zip', zip(images));
    const dataset = await openDataset(join(folder.path, source));
    vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
    Object.assign(disk, { root: folder.path, isBad });
    return (await imageDigests(dataset)).flatMap((digest, at) => (digest === null ? [at] : []));
  }

  it('costs only the files that have it', async () => {
    expect(await unreadableIn('loose', (path) => /c0.[01]\.pgm|c7.3\.pgm/.test(path))).toEqual([0, 1, 31]);
  });

  it("costs only the image on a container's bad sector", async () => {
    expect(await unreadableIn('set.zip', (_, offset) => offset === 0)).toEqual([0]);
  });

  it.each([
    ['a whole folder', /c3.\d\.pgm/, 4],
    ['a quarter of the files', /3\.pgm/, 8],
  ])('costs no more than %s', async (_, bad, count) => {
    expect(await unreadableIn('loose', (path) => bad.test(path))).toHaveLength(count);
  });

  it.each(['loose', 'set.zip'])("is the disk's if it covers all of %s", async (source) => {
    await expect(unreadableIn(source, () => true)).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE'));
  });
});
