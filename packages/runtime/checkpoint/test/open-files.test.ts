import fs from 'node:fs';
import { join } from 'node:path';
import { guardFolder } from '@circlet/common/internal/files';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { listCheckpoints, pruneCheckpoints, writeCheckpoint } from '../src/index.ts';

const save = (directory: string, step: number) => {
  const state = { step, epoch: 1, recipe: '', sampler: {}, random: {}, metadata: {} };
  return writeCheckpoint(directory, { ...state, model: new Map(), optimizer: new Map() });
};

/** Lets the removal of a checkpoint's folder fail, as NFS does while one of its files is open. */
function keepFolders(folder: string, code: string): Disposable {
  return guardFolder(folder, {
    assertMayWrite(path) {
      if (/\.(removed|replaced)-/.test(path) && fs.existsSync(path)) throw Object.assign(new Error(code), { code });
    },
  });
}

it.each([
  ['ENOTEMPTY', false],
  ['EACCES', true],
])('saves although old checkpoints stay because of %s, and removes them later', async (code, isReported) => {
  await using folder = await temporaryFolder();
  const { path } = folder;
  await save(path, 1);
  fs.mkdirSync(join(path, '.step-000002.partial-7'));
  {
    using _kept = keepFolders(path, code);
    for (const step of [2, 2, 3]) await save(path, step);
    const prune = () => pruneCheckpoints(path, { keepLast: 1 }).then(() => false, Boolean);
    expect([await prune(), await prune()]).toEqual([isReported, isReported]);
    await save(path, 4);
    expect((await listCheckpoints(path)).map(({ step }) => step)).toEqual([3, 4]);
  }
  await save(path, 5);
  expect(fs.readdirSync(path).toSorted()).toEqual(['latest', 'step-000003', 'step-000004', 'step-000005']);
});
