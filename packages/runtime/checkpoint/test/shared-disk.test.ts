import { mkdtempSync, promises, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeWhole } from '@circlet/common';
import { isPassingFault } from '@circlet/common/internal';
import { guardFolder, mkdir } from '@circlet/common/internal/files';
import { contentOf } from '@circlet/testing/checkpoint-content';
import { failure } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { draftCheckpoint, readCheckpoint, runFolderClient, runFolderServer, writeCheckpoint } from '../src/index.ts';

let run = '';
beforeEach(() => (run = mkdtempSync(join(tmpdir(), 'circlet-shared-'))));
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(run, { recursive: true });
});

const latest = () => readFileSync(join(run, 'checkpoints/latest'), 'utf8').trim();
const permitName = () => readdirSync(run).find((name) => name.startsWith('.writer-'))!;

function worker({ makeRoom = (): boolean => false, isShared = true } = {}) {
  const { answer } = runFolderServer({ runDirectory: run, resumePath: '', makeRoom });
  const folder = runFolderClient(run, async (request) => ({ ...(await answer(request)), isShared }));
  const save = async (step: number) => {
    const upload = await folder.beginCheckpoint(step);
    return await upload.finish(writeCheckpoint(upload.directory, contentOf(step)));
  };
  return { folder, save };
}

describe('a worker that was replaced', () => {
  // The successor's claim comes from another process.
  const replace = () => rmSync(join(run, permitName()));

  it('does not finish the checkpoint that it has begun', async () => {
    const { folder, save } = worker();
    await save(1);
    const upload = await folder.beginCheckpoint(2);
    const draft = await draftCheckpoint(upload.directory, 2);
    replace();
    await expect(upload.finish(draft.complete(contentOf(2)))).rejects.toSatisfy(isPassingFault);
    expect(latest()).toBe('step-000001');
  });

  it('does not trust a permit that it has read before it was suspended', async () => {
    const { readFile } = promises;
    const readThenSleep = async (path: unknown) => {
      const contents = await readFile(path as string);
      replace();
      vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 20_000);
      return contents;
    };
    using _claim = await worker().folder.claim();
    const read = vi.spyOn(promises, 'readFile').mockImplementationOnce(readThenSleep);
    syncBuiltinESMExports();
    onTestFinished(() => {
      read.mockRestore();
      return syncBuiltinESMExports();
    });
    await expect(mkdir(join(run, 'late'))).rejects.toThrow(/taken over/);
  });

  it('does not delete checkpoints', async () => {
    const { folder, save } = worker();
    for (const step of [1, 2]) await save(step);
    await expect(
      folder.prune({
        keepLast: 1,
        isKept: () => {
          replace();
          return false;
        },
      }),
    ).rejects.toThrow(/taken over/);
    expect(readdirSync(join(run, 'checkpoints'))).toContain('step-000001');
  });

  it('does not take the folder back to delete checkpoints', async () => {
    const { folder, save } = worker();
    for (const step of [1, 2]) await save(step);
    const upload = await worker().folder.beginCheckpoint(3);
    const pruning = await folder.prune({ keepLast: 1 }).catch(({ message }: Error) => message);
    await upload.finish(writeCheckpoint(upload.directory, contentOf(3)));
    expect([latest(), pruning]).toEqual(['step-000003', expect.stringMatching(/taken over/)]);
  });

  it('does not replace the model', async () => {
    const write = (path: string) => {
      replace();
      return writeWhole(path, 'late');
    };
    await expect(worker().folder.saveFile('model.safetensors', write)).rejects.toThrow(/taken over/);
    expect(readdirSync(run)).toEqual([]);
  });

  it.each([true, false])('loses its permit when another resumes or saves (on a shared disk: %s)', async (isShared) => {
    const { folder, save } = worker({ isShared });
    for (const action of [
      () => folder.checkpointToResume(() => undefined),
      () => {
        replace();
        return save(1);
      },
    ]) {
      const running = action();
      writeFileSync(join(run, '.writer-7'), '');
      await running;
      expect(readdirSync(run)).not.toContain('.writer-7');
    }
  });
});

it('a new permit revokes every other one, and spares the files that only look like one', async () => {
  const others = ['.writer-7.txt', 'copy.writer-7'];
  await worker().save(1);
  const first = permitName();
  for (const name of others) writeFileSync(join(run, name), '');
  await worker().save(2);
  expect(readdirSync(run)).toEqual(expect.arrayContaining(others));
  expect(readdirSync(run)).not.toContain(first);
});

it('a worker that gets no permit writes nothing', async () => {
  const folder = runFolderClient(run, ({ operation }) =>
    Promise.resolve(operation === 'claim' ? { errorCode: 'EIO', error: 'the disk fails' } : { isShared: true }),
  );
  await expect(folder.saveFile('model.safetensors', (path) => writeWhole(path, ''))).rejects.toThrow('the disk fails');
  expect(readdirSync(run)).toEqual([]);
});

it('a worker that cannot read its permit writes nothing, and blames no successor', async () => {
  const write = (path: string) => {
    const permit = join(run, permitName());
    rmSync(permit);
    // Nobody can open a link to itself.
    symlinkSync(permit, permit);
    return writeWhole(path, '');
  };
  await expect(worker().folder.saveFile('model.safetensors', write)).rejects.toThrow('ELOOP');
  expect(readdirSync(run)).not.toContain('model.safetensors');
});

it('a worker keeps its permit when it saves a file during a checkpoint', async () => {
  const { folder, save } = worker();
  await Promise.all([save(1), folder.saveFile('profile.json', (path) => writeWhole(path, '{}'))]);
  expect(latest()).toBe('step-000001');
});

describe('a checkpoint that lacks room', () => {
  /** Fails the first two calls of a method for files of the run. A failed flush loses the data, as on NFS. */
  async function fillDisk(method: 'write' | 'sync', skipped = 0) {
    await using any = await open(import.meta.filename);
    const prototype = Object.getPrototypeOf(any) as Record<typeof method, (...args: unknown[]) => Promise<unknown>>;
    const original = prototype[method];
    let numCalls = -skipped;
    vi.spyOn(prototype, method).mockImplementation(async function (this: FileHandle, ...args) {
      if (++numCalls < 1 || numCalls > 2) return await original.apply(this, args);
      if (method === 'sync') await this.truncate(0);
      throw Object.assign(new Error('no room'), { code: 'EDQUOT' });
    });
  }

  it.each(['write', 'sync'] as const)('is saved whole after room was made, if its %s fails', async (method) => {
    const makeRoom = vi.fn(() => true);
    await fillDisk(method);
    const { path } = await worker({ makeRoom }).save(1);
    expect((await readCheckpoint(path)).model).toEqual(contentOf(1).model);
    expect(makeRoom).toHaveBeenCalledTimes(2);
  });

  it('keeps the rows that other ranks have sent', async () => {
    const upload = await worker({ makeRoom: () => true }).folder.beginCheckpoint(1);
    const draft = await draftCheckpoint(upload.directory, 1);
    await fillDisk('write', 1);
    for (const row of [1, 2]) await draft.stage('head', Float32Array.of(row));
    const model = new Map([['head', { shape: [2], values: draft.staged('head')! }]]);
    const { path } = await upload.finish(draft.complete({ ...contentOf(1), model }));
    expect((await readCheckpoint(path)).model.get('head')?.values).toEqual(Float32Array.of(1, 2));
  });

  it('fails if nothing can be spared', async () => {
    await fillDisk('write');
    await expect(worker().save(1)).rejects.toEqual(failure('CIRCLET_CHECKPOINT_WRITE', 'quota is full'));
  });

  it('gets room on the coordinator’s disk for an upload, but not for the worker’s temporary folder', async () => {
    const makeRoom = vi.fn(() => true);
    using _room = guardFolder(run, { makeRoom });
    const { folder, save } = worker({ makeRoom, isShared: false });
    await fillDisk('write');
    await expect(save(1)).rejects.toEqual(failure('CIRCLET_CHECKPOINT_WRITE'));
    expect(makeRoom).not.toHaveBeenCalled();
    vi.restoreAllMocks();
    const upload = await folder.beginCheckpoint(3);
    const written = await writeCheckpoint(upload.directory, contentOf(3));
    await fillDisk('write');
    await upload.finish(Promise.resolve(written));
    expect([latest(), makeRoom.mock.calls.length]).toEqual(['step-000003', 2]);
  });
});

it('a disk that fails during a resume is a passing fault', async () => {
  const { folder, save } = worker();
  await save(1);
  await using any = await open(import.meta.filename);
  const read = vi.spyOn(Object.getPrototypeOf(any) as FileHandle, 'read');
  // `latest` is read first.
  rmSync(join(run, 'checkpoints/latest'));
  read.mockRejectedValue(Object.assign(new Error('no answer'), { code: 'EIO' }));
  await expect(folder.checkpointToResume(() => undefined)).rejects.toSatisfy(isPassingFault);
});

it('`latest` names the intact checkpoint after a resume has skipped a damaged one', async () => {
  const { folder, save } = worker();
  await save(1);
  writeFileSync(join((await save(2)).path, 'model.safetensors'), 'rot', { flag: 'r+' });
  await folder.checkpointToResume(() => undefined);
  expect(latest()).toBe('step-000001');
});
