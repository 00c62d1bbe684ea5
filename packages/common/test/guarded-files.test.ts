import fs from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { appendRecord } from '../src/background-writes.ts';
import * as files from '../src/guarded-files.ts';
import { removePartials, replaceFile, replaceFileSync } from '../src/index.ts';
import { linkFolder, rename, renameSync } from '../src/system/index.ts';

let root = '';
let run = '';
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'circlet-guard-'));
  run = join(root, 'run');
  fs.mkdirSync(run);
  for (const name of ['old', 'old.circlet-1.partial']) fs.writeFileSync(join(run, name), name);
});
afterEach(() => {
  vi.restoreAllMocks();
  fs.rmSync(root, { recursive: true });
});

const systemError = (fields: object) => Object.assign(new Error('the write has failed'), fields);
const at = (name: string) => join(run, name);
const LOST = new Error('lost');
const refuse = () => {
  throw LOST;
};

describe('a fence', () => {
  it.each(
    Object.entries({
      appendRecord: () => appendRecord(at('new'), ''),
      mkdirSync: () => files.mkdirSync(at('new')),
      rmSync: () => files.rmSync(run, { recursive: true }),
      writeFileSync: () => files.writeFileSync(at('new'), ''),
      mkdir: () => files.mkdir(at('new')),
      openToWrite: () => files.openToWrite(at('new'), 'w'),
      rm: () => files.rm(at('old')),
      rename: () => rename(at('old'), at('new')),
      renameSync: () => renameSync(at('old'), at('new')),
      linkFolder: () => linkFolder(run, join(root, 'latest')),
      replaceFile: () => replaceFile(at('new'), () => expect.unreachable()),
      replaceFileSync: () => replaceFileSync(at('new'), () => expect.unreachable()),
      removePartials: () => removePartials(run),
    }),
  )('stops %s', async (_name, change) => {
    using _guard = files.guardFolder(run, { assertMayWrite: refuse });
    await expect(Promise.resolve().then<unknown>(change)).rejects.toBe(LOST);
    expect(fs.readdirSync(root, { recursive: true }).length).toBe(3);
    expect(fs.readdirSync(run).toSorted()).toEqual(['old', 'old.circlet-1.partial']);
  });

  it('stops a replacement that has begun before the run was lost, which leaves nothing behind', async () => {
    const assertMayWrite = vi.fn();
    using _guard = files.guardFolder(run, { assertMayWrite });
    const write = (partial: string) =>
      fs.promises.writeFile(partial, '').then(() => assertMayWrite.mockImplementation(refuse));
    await expect(replaceFile(at('new'), write)).rejects.toBe(LOST);
    expect(fs.readdirSync(run).toSorted()).toEqual(['old', 'old.circlet-1.partial']);
  });

  it('covers no folder with a similar name, and ends when it is disposed of', () => {
    {
      using _guard = files.guardFolder(run, { assertMayWrite: refuse });
      files.mkdirSync(`${run}-2`);
    }
    files.mkdirSync(at('new'));
    expect([`${run}-2`, at('new')].every(fs.existsSync)).toBe(true);
  });
});

describe.each([
  ['withRoom', (path, write) => files.withRoom(path, () => Promise.resolve().then(write))],
  ['withRoomSync', (path, write) => Promise.resolve().then(() => files.withRoomSync(path, write))],
] as [string, (path: string, write: () => unknown) => Promise<unknown>][])('%s', (_name, attempt) => {
  it.each([
    [{ code: 'ENOSPC' }, 'run/new', 2],
    [{ code: 'UNKNOWN', errno: -constants.errno.EDQUOT }, 'run/new', 2],
    [{ cause: systemError({ code: 'EDQUOT' }) }, 'run/new', 2],
    [{ code: 'EIO' }, 'run/new', 0],
    [{ code: 'EFBIG' }, 'run/new', 0],
    [{ code: 'ENOSPC' }, 'elsewhere', 0],
  ])('answers %j at %s by removing %i of two spare things', async (fields, path, numExpected) => {
    let numRemoved = 0;
    using _guard = files.guardFolder(run, { makeRoom: () => numRemoved < 2 && ++numRemoved > 0 });
    const error = systemError(fields);
    const write = vi.fn(() => {
      throw error;
    });
    await expect(attempt(join(root, path), write)).rejects.toBe(error);
    expect([numRemoved, write.mock.calls.length]).toEqual([numExpected, numExpected + 1]);
  });
});

it('gives up on a write when a guard that asks another process finds no room', async () => {
  const answers = [true, false];
  using _guard = files.guardFolder(run, { makeRoom: () => Promise.resolve(answers.shift() ?? false) });
  const full = systemError({ code: 'ENOSPC' });
  const write = vi.fn().mockRejectedValueOnce(full).mockRejectedValueOnce(full);
  await expect(files.withRoom(at('new'), write)).rejects.toBe(full);
  expect(write).toHaveBeenCalledTimes(2);
});

it('a folder may have a fence and a maker of room, from different owners and in any order', async () => {
  using _fence = files.guardFolder(run, { assertMayWrite: () => undefined });
  using _room = files.guardFolder(run, { makeRoom: () => true });
  await files.mkdir(at('new'));
  expect([fs.existsSync(at('new')), files.makeRoomAt(at('new'))]).toEqual([true, true]);
});
