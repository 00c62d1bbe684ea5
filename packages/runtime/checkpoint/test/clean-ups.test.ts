// The files, fences and drafts that reads and writes must give up, and the bounds on what they hold.
import fs, { existsSync, mkdirSync, readdirSync, readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { type FileHandle, open, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { guardFolder, mkdir } from '@circlet/common/internal/files';
import { contentOf, tensor } from '@circlet/testing/checkpoint-content';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { pointLatestAt } from '../src/checkpoint-folder.ts';
import {
  CheckpointWriteError,
  draftCheckpoint,
  latestCheckpoint,
  PIECE_VALUES,
  readCheckpoint,
  type RunFolder,
  runFolderClient,
  runFolderServer,
  scanSafetensors,
  writeCheckpoint,
  writeSafetensors,
} from '../src/index.ts';
import { networkSha256Of } from '../src/safetensors-read.ts';
import { writeChunks } from '../src/safetensors-write.ts';
import * as sha256 from '../src/sha256.ts';
import { stagingFolder } from '../src/transfer/file-transfer.ts';
import { openTeacherFile } from '../src/transfer/teacher-file.ts';

const MIB = 2 ** 20;
const NEVER = new Promise<never>(() => undefined);

let run = '';
let checkpoints = '';
beforeEach(async () => {
  const folder = await temporaryFolder();
  run = folder.path;
  checkpoints = join(run, 'checkpoints');
  return () => folder[Symbol.asyncDispose]();
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

async function handlePrototype(): Promise<FileHandle> {
  await using any = await open(import.meta.filename);
  return Object.getPrototypeOf(any) as FileHandle;
}

/** A worker without a shared disk does not find the coordinator's paths. */
function worker(isShared: boolean): RunFolder {
  const { answer } = runFolderServer({ runDirectory: run, resumePath: '' });
  return runFolderClient(run, async (request) => ({
    ...(await answer(request)),
    isShared,
    ...(request.operation === 'find' && !isShared && { path: join(run, 'elsewhere') }),
  }));
}

async function save(folder: RunFolder, signal?: AbortSignal, readsBackLater = false) {
  const upload = await folder.beginCheckpoint(1);
  const draft = await draftCheckpoint(upload.directory, 1, { readsBackLater });
  return await upload.finish(draft.complete(contentOf(1)), undefined, signal);
}
const saveModel = (folder: RunFolder, signal?: AbortSignal): Promise<string> =>
  folder.saveFile('model.safetensors', (path) => writeFile(path, 'weights'), signal);

it('closes every file of a checkpoint that is staged, written, uploaded, downloaded and read', async () => {
  const write = vi.spyOn(await handlePrototype(), 'write');
  const opening = vi.spyOn(fs.promises, 'open');
  syncBuiltinESMExports();
  const folder = worker(/* isShared */ false);
  const upload = await folder.beginCheckpoint(1);
  const draft = await draftCheckpoint(upload.directory, 1, { readsBackLater: true });
  await draft.stage('head', Float32Array.of(1));
  await upload.finish(draft.complete(contentOf(1)));
  await using copy = await folder.openCheckpoint(1);
  await readCheckpoint(copy.path);
  const discarded = await draftCheckpoint(checkpoints, 2);
  await discarded.stage('head', Float32Array.of(1));
  await discarded.discard();
  const files = [...opening.mock.settledResults.map(({ value }) => value as unknown), ...write.mock.contexts];
  expect(new Set(files.flatMap((file) => (file as Partial<FileHandle>).fd ?? []))).toEqual(new Set([-1]));
});

it.runIf(process.platform === 'linux')('closes the mark of a checkpoint that is read back later', async () => {
  const draft = await draftCheckpoint(checkpoints, 1, { readsBackLater: true });
  const openPaths: string[] = [];
  // The files are listed before each change, because the garbage collector would soon close a forgotten one.
  const listOpen = (): void => {
    for (const fd of readdirSync('/proc/self/fd')) {
      try {
        openPaths.push(readlinkSync(`/proc/self/fd/${fd}`));
      } catch {
        // It was closed meanwhile.
      }
    }
  };
  const mark = join(checkpoints, '.unverified');
  using _watch = guardFolder(checkpoints, { assertMayWrite: () => void (existsSync(mark) && listOpen()) });
  await draft.complete(contentOf(1));
  expect([openPaths.length > 0, openPaths.includes(mark)]).toEqual([true, false]);
});

describe('a draft', () => {
  it('leaves no staged rows in its checkpoint', async () => {
    const draft = await draftCheckpoint(checkpoints, 1);
    await draft.stage('head', Float32Array.of(1));
    expect(readdirSync((await draft.complete(contentOf(1))).path)).not.toContain('staged');
  });

  it('is removed if its verification is cancelled', async () => {
    const draft = await draftCheckpoint(checkpoints, 1);
    await expect(draft.complete(contentOf(1), AbortSignal.abort())).rejects.toThrow('aborted');
    expect(readdirSync(checkpoints)).toEqual([]);
  });

  it('puts back the checkpoint that it has failed to replace', async () => {
    const { path } = await writeCheckpoint(checkpoints, contentOf(1));
    const { rename } = fs.promises;
    vi.spyOn(fs.promises, 'rename').mockImplementation((from, to) =>
      String(from).includes('.partial') ? Promise.reject(new Error('the disk fails')) : rename(from, to),
    );
    await expect(writeCheckpoint(checkpoints, contentOf(1))).rejects.toThrow('the disk fails');
    expect(existsSync(path)).toBe(true);
  });

  it('of an adoption that fails is removed', async () => {
    const { path } = await writeCheckpoint(join(run, 'resumed'), contentOf(1));
    rmSync(join(path, 'optimizer.safetensors'));
    const folder = runFolderClient(run, runFolderServer({ runDirectory: run, resumePath: path }).answer);
    await expect(folder.adoptCheckpoints([1])).rejects.toEqual(failure('CIRCLET_CHECKPOINT_WRITE'));
    expect(readdirSync(checkpoints)).toEqual([]);
  });

  it('of `latest` that a failed write has left does not block the next', async () => {
    writeFileSync(join(run, `.latest-${process.pid}`), 'step');
    await pointLatestAt(run, 'step-000001');
    expect(readdirSync(run)).toEqual(['latest']);
  });
});

it.each([
  [256, 1],
  [257, 2],
])('a `latest` of %i bytes that names step 1 leads to step %i', async (numBytes, step) => {
  for (const each of [1, 2]) mkdirSync(join(run, `step-00000${each}`));
  writeFileSync(join(run, 'latest'), 'step-000001'.padEnd(numBytes));
  expect((await latestCheckpoint(run)).step).toBe(step);
});

it.each<[string, (folder: RunFolder) => Promise<unknown>]>([
  ['saved a checkpoint', save],
  ['read one back', async (folder) => (await save(folder, undefined, /* readsBackLater */ true)).readBack?.()],
  ['discarded one', async (folder) => (await folder.beginCheckpoint(1)).discard()],
  ['saved a file', saveModel],
  ['pruned', (folder) => folder.prune({ keepLast: 1 })],
  ['resumed', (folder) => folder.checkpointToResume(vi.fn())],
  ['failed to restore the first model', (folder) => expect(folder.restoreFirstModel('')).rejects.toThrow()],
])('a worker that has %s leaves no fence around the folder', async (_what, act) => {
  await act(worker(/* isShared */ true));
  for (const name of readdirSync(run)) rmSync(join(run, name), { recursive: true });
  await mkdir(join(run, 'later'));
  expect(readdirSync(run)).toEqual(['later']);
});

describe('a worker that is cancelled', () => {
  type Action = (folder: RunFolder, signal: AbortSignal) => Promise<unknown>;
  const copyFirstModel: Action = (folder, signal) => folder.copyFirstModel(vi.fn(), signal);
  const restoreFirstModel: Action = (folder, signal) => folder.restoreFirstModel('', signal);

  it.each<[string, string, boolean, Action]>([
    ['mirror', 'a checkpoint on a shared disk', true, save],
    ['mirror', 'an uploaded checkpoint', false, save],
    ['mirror', 'a file on a shared disk', true, saveModel],
    ['mirror', 'an uploaded file', false, saveModel],
    ['mirror', 'the first model', true, copyFirstModel],
    ['mirror', 'the restored model', true, restoreFirstModel],
    ['copyFirstModel', 'the first model', true, copyFirstModel],
    ['restoreFirstModel', 'the first model', true, restoreFirstModel],
  ])('does not wait for `%s` of %s', async (operation, _what, isShared, act) => {
    const { answer } = runFolderServer({ runDirectory: run, resumePath: '' });
    const cancel = new AbortController();
    const folder = runFolderClient(run, async (request) => {
      if (request.operation === operation) return await new Promise(() => cancel.abort(new Error('cancelled')));
      return { ...(await answer(request)), error: '', isShared, path: 's3://bucket/run' };
    });
    await expect(act(folder, cancel.signal)).rejects.toThrow(/^cancelled$/);
  });

  it('sends no further request', async () => {
    const send = vi.fn(() => NEVER);
    await expect(runFolderClient(run, send).adoptCheckpoints([1], AbortSignal.abort())).rejects.toThrow('aborted');
    expect(send).not.toHaveBeenCalled();
  });
});

it('pruning moves a person’s file out of a checkpoint', async () => {
  for (const step of [1, 2, 3]) await writeCheckpoint(checkpoints, contentOf(step));
  writeFileSync(join(checkpoints, 'step-000001/model.onnx'), 'mine');
  await worker(false).prune({ keepLast: 1 });
  expect(readdirSync(checkpoints)).toEqual([expect.stringMatching(/^earlier-/), 'latest', 'step-000003']);
  expect(fs.globSync('earlier-*/*/*', { cwd: checkpoints })).toEqual([expect.stringMatching(/000001.model\.onnx$/)]);
});

it.each(['probe', 'makeRoom', 'mirror'])('the coordinator answers `%s` while its disk is busy', async (operation) => {
  const { answer } = runFolderServer({ runDirectory: run, resumePath: '', onReplaceModel: () => NEVER });
  void answer({ operation: 'replaceModel' });
  expect(await answer({ operation, isCheckpoint: true })).toBeTypeOf('object');
});

describe('a model that must stay', () => {
  const refusing = (): RunFolder => {
    const onReplaceModel = () => Promise.reject(new Error('no copy'));
    return runFolderClient(run, runFolderServer({ runDirectory: run, resumePath: '', onReplaceModel }).answer);
  };

  it('still lets rank 0 take the rows that the other ranks send for the new one', async () => {
    writeFileSync(join(run, 'model.safetensors'), 'chosen');
    const write = vi.fn((path: string) => writeFile(path, 'new'));
    await expect(refusing().saveFile('model.safetensors', write)).rejects.toThrow(CheckpointWriteError);
    expect([write.mock.calls.length, fs.readFileSync(join(run, 'model.safetensors'), 'utf8')]).toEqual([1, 'chosen']);
  });

  it('is not taken for a first model whose upload has failed', async () => {
    await expect(refusing().restoreFirstModel('')).rejects.not.toBeInstanceOf(CheckpointWriteError);
  });
});

it.each<[string, (folder: RunFolder) => Promise<unknown>]>([
  ['a file', saveModel],
  ['a checkpoint', save],
])('the coordinator does not commit %s that it cannot flush', async (_what, act) => {
  const { answer } = runFolderServer({ runDirectory: run, resumePath: '' });
  const prototype = await handlePrototype();
  const folder = runFolderClient(run, async (request) => {
    if (request.operation === 'commit')
      vi.spyOn(prototype, 'sync').mockImplementation(async function (this: FileHandle) {
        if ((await this.stat()).isFile()) throw new Error('no flush');
      });
    return { ...(await answer(request)), isShared: false };
  });
  await expect(act(folder)).rejects.toThrow('no flush');
  expect(await folder.checkpointSteps()).toEqual([]);
});

it.skipIf(process.platform === 'win32')('only its user can read a worker’s temporary folder', async () => {
  await using staging = await stagingFolder();
  expect(statSync(staging.path).mode & 0o777).toBe(0o700);
});

it('the header of a teacher is not fetched into memory if it exceeds the limit', async () => {
  const data = Buffer.alloc(8);
  data.writeBigUInt64LE(BigInt(16 * MIB + 1));
  const read = vi.fn((offset: number) => Promise.resolve(offset === 0 ? { data } : {}));
  await expect(openTeacherFile(join(run, 'teacher'), 8, 'pinned', read)).rejects.toThrow('teacher has changed');
  expect(read.mock.calls).toEqual([[0], [0]]);
});

it('the hash of a network without its class weights is disposed of', async () => {
  const path = join(run, 'model.safetensors');
  await writeSafetensors(path, new Map([['head.weight', tensor([4])]]));
  const hash = { ...(await sha256.startSha256(0)), [Symbol.dispose]: vi.fn() };
  vi.spyOn(sha256, 'startSha256').mockResolvedValue(hash);
  await networkSha256Of(path);
  expect(hash[Symbol.dispose]).toHaveBeenCalledOnce();
});

it('a reader is at most four pieces ahead of its caller', async () => {
  const path = join(run, 'model.safetensors');
  const values = new Float32Array(7 * PIECE_VALUES);
  await writeSafetensors(path, new Map([['weight', { shape: [values.length], values }]]));
  const prototype = await handlePrototype();
  await scanSafetensors(path, async ({ pieces }) => {
    const read = vi
      .spyOn(prototype, 'read')
      .mockImplementation(((block: Uint8Array) => Promise.resolve({ bytesRead: block.length })) as never);
    await pieces[Symbol.asyncIterator]().next();
    await nextTurn();
    expect(read).toHaveBeenCalledTimes(1 + 4);
  });
});

it('a reader keeps at most eight of the pieces that it gets back', async () => {
  const path = join(run, 'model.safetensors');
  const values = new Float32Array(PIECE_VALUES);
  await writeSafetensors(path, new Map([['weight', { shape: [values.length], values }]]));
  const returned = Array.from({ length: 9 }, () => new Float32Array(PIECE_VALUES));
  const reused: number[] = [];
  await scanSafetensors(path, async ({ pieces, recycle }) => {
    for (const piece of returned) recycle(piece);
    for await (const piece of pieces) reused.push(returned.findIndex(({ buffer }) => buffer === piece.buffer));
  });
  // It reuses the last one that it has kept.
  expect(reused).toEqual([7]);
});

describe('a writer whose disk is slow', () => {
  /** Yields blocks of 4 MiB, and then fails. The disk takes none of them until it is released. */
  async function stalled(numBlocks: number) {
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    const prototype = await handlePrototype();
    const close = vi.spyOn(prototype, Symbol.asyncDispose);
    const write = vi
      .spyOn(prototype, 'write')
      .mockImplementation(((block: Uint8Array) => released.then(() => ({ bytesWritten: block.length }))) as never);
    let numYielded = 0;
    function* pieces(): Generator<Uint8Array> {
      const block = new Uint8Array(4 * MIB);
      while (numYielded < numBlocks) {
        numYielded++;
        yield block;
      }
      throw new Error('a rank was lost');
    }
    const writing = writeChunks(join(run, 'file'), pieces);
    const failing = expect(writing).rejects.toThrow('a rank was lost');
    await vi.waitUntil(() => write.mock.calls.length > 0, { interval: 1, timeout: 60_000 });
    for (let turn = 0; turn < 20; turn++) await nextTurn();
    const seen = { numYielded, isClosed: close.mock.calls.length > 0 };
    release();
    await failing;
    return seen;
  }

  it('holds at most two batches of 16 MiB', async () => {
    expect(await stalled(10)).toMatchObject({ numYielded: 8 });
  });

  it('closes its file after a failure only when its last write has ended', async () => {
    expect(await stalled(4)).toMatchObject({ isClosed: false });
  });
});
