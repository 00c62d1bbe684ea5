import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { contentOf, tensor } from '@circlet/testing/checkpoint-content';
import { failure, naming } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  type CheckpointContent,
  type CheckpointReference,
  type FileAnswer,
  type FileRequest,
  readCheckpoint,
  type RunFolder,
  runFolderClient,
  runFolderServer,
  writeCheckpoint,
} from '../src/index.ts';
import { CHUNK_BYTES } from '../src/transfer/messages.ts';

type Send = (request: FileRequest) => Promise<FileAnswer>;

let root = '';
let run = '';
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'circlet-run-folder-'));
  run = join(root, 'coordinator/run');
  mkdirSync(run, { recursive: true });
});
afterEach(() => rmSync(root, { recursive: true }));

const PERMIT = naming('.writer-');
const silent = (): void => undefined;
const server = (resumePath = ''): Send => runFolderServer({ runDirectory: run, resumePath }).answer;
const stored = (): string[] => readdirSync(join(run, 'checkpoints')).toSorted();

/** A worker on another host: it has a folder of its own at the run's path, and sees none of the coordinator's files. */
function remoteWorker(send: Send): RunFolder {
  const own = join(root, 'worker/run');
  mkdirSync(own, { recursive: true });
  return runFolderClient(own, async (request) => {
    const answer = await send(request);
    return answer.path === undefined ? answer : { ...answer, path: answer.path.replace('coordinator', 'worker') };
  });
}

/** A checkpoint of about 20 chunks. */
function large(step: number): CheckpointContent {
  return { ...contentOf(step), model: new Map([['head.weight', tensor([600, 1000], step)]]) };
}

async function save(folder: RunFolder, content: CheckpointContent): Promise<CheckpointReference> {
  const upload = await folder.beginCheckpoint(content.step);
  return await upload.finish(writeCheckpoint(upload.directory, content));
}

it('a resume moves a checkpoint that it cannot read out of reach of pruning', async () => {
  const checkpoints = join(run, 'checkpoints');
  await writeCheckpoint(checkpoints, contentOf(1));
  const { path } = await writeCheckpoint(checkpoints, contentOf(2));
  // Even root cannot open a link to itself.
  rmSync(join(path, 'state.json'));
  symlinkSync('state.json', join(path, 'state.json'));
  const folder = runFolderClient(run, server());
  expect((await folder.checkpointToResume(silent))?.path).toBe(join(checkpoints, 'step-000001'));
  for (const step of [2, 3]) await save(folder, contentOf(step));
  await folder.prune({ keepLast: 1 });
  expect(stored()).toEqual(['latest', expect.stringMatching(/^step-000002\.unreadable/), 'step-000003']);
});

describe('without a shared disk', () => {
  it('a worker downloads the teacher, and rejects one that has changed', async () => {
    const files = { weights: join(run, 'teacher.safetensors'), recipe: join(run, 'teacher.yaml') };
    const bytes = Buffer.alloc(2.5 * CHUNK_BYTES, 'weights');
    await writeFile(files.weights, bytes);
    await writeFile(files.recipe, 'name: teacher');
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    const worker = remoteWorker(runFolderServer({ runDirectory: run, resumePath: '', teacher: () => files }).answer);
    const teacher = await worker.openTeacher(sha256);
    expect([teacher.recipe, readFileSync(teacher.path).equals(bytes)]).toEqual(['name: teacher', true]);
    await teacher[Symbol.asyncDispose]();
    expect([existsSync(teacher.path), existsSync(files.weights)]).toEqual([false, true]);
    await writeFile(files.weights, 'other weights');
    await expect(worker.openTeacher(sha256)).rejects.toThrow(/teacher has changed/);
  });

  it.each(['', 'model.safetensors'])("a worker downloads a teacher that is a checkpoint's '%s'", async (name) => {
    const { path: checkpoint } = await writeCheckpoint(join(root, 'coordinator/teacher'), contentOf(3));
    const sha256 = createHash('sha256')
      .update(readFileSync(join(checkpoint, 'state.json')))
      .digest('hex');
    const teacher = () => ({ weights: join(checkpoint, name), recipe: '', checkpoint });
    const worker = remoteWorker(runFolderServer({ runDirectory: run, resumePath: '', teacher }).answer);
    await using local = await worker.openTeacher(sha256);
    const folder = name === '' ? local.path : dirname(local.path);
    expect([folder === checkpoint, local.recipe]).toEqual([false, contentOf(3).recipe]);
    expect(await readCheckpoint(folder)).toEqual(await readCheckpoint(checkpoint));
    await expect(worker.openTeacher('0'.repeat(64))).rejects.toThrow(/teacher has changed/);
  });

  it('a checkpoint reaches the run folder in a bounded window, and another worker reads it back', async () => {
    const answer = server();
    let [inFlight, mostInFlight] = [0, 0];
    const counting: Send = async (request) => {
      const bytes = request.data?.length ?? 0;
      mostInFlight = Math.max(mostInFlight, (inFlight += bytes));
      return await answer(request).finally(() => (inFlight -= bytes));
    };
    const upload = await remoteWorker(counting).beginCheckpoint(3);
    await upload.finish(writeCheckpoint(upload.directory, large(3)));
    expect(stored()).toEqual(['latest', 'step-000003']);
    expect(mostInFlight).toBeLessThanOrEqual(8 * CHUNK_BYTES);
    expect(existsSync(upload.directory)).toBe(false);
    expect(readdirSync(join(root, 'worker/run'))).toEqual([]);

    const copy = await remoteWorker(answer).checkpointToResume(silent);
    const { values } = (await readCheckpoint(copy?.path ?? '')).model.get('head.weight') ?? tensor([0]);
    expect(Buffer.from(values.buffer).equals(Buffer.from(tensor([600, 1000], 3).values.buffer))).toBe(true);
    await copy?.[Symbol.asyncDispose]();
    expect(existsSync(copy?.path ?? '')).toBe(false);
  });

  it('every request may be repeated to a coordinator that has just taken over', async () => {
    const folder = remoteWorker((request) => server()(request).then(() => server()(request)));
    await save(folder, large(3));
    await folder.saveFile('profile.json', (path) => writeFile(path, '{}'));
    expect(stored()).toEqual(['latest', 'step-000003']);
    expect(readFileSync(join(run, 'profile.json'), 'utf8')).toBe('{}');
    await using copy = await folder.openCheckpoint(3);
    expect((await readCheckpoint(copy.path)).step).toBe(3);
  });

  it('an upload that is damaged in transit fails, and the earlier checkpoint stays the latest', async () => {
    const answer = server();
    await save(remoteWorker(answer), large(1));
    const damaging = remoteWorker((request) =>
      answer(request.offset === 0 ? { ...request, data: Buffer.alloc(request.data?.length ?? 0, 7) } : request),
    );
    await expect(save(damaging, large(2))).rejects.toEqual(failure('CIRCLET_CHECKPOINT_WRITE', 'step-000002'));
    const saving = damaging.saveFile('model.safetensors', (path) => writeFile(path, 'weights'));
    await expect(saving).rejects.toEqual(failure('CIRCLET_CHECKPOINT_WRITE', 'SHA-256'));
    await answer({ operation: 'list' });
    expect(readdirSync(run).toSorted()).toEqual([PERMIT, 'checkpoints']);
    expect(stored()).toEqual(['latest', 'step-000001']);
  });

  it('a checkpoint from a replaced rank 0 is never published', async () => {
    const answer = server();
    await save(remoteWorker(answer), contentOf(1));
    const stale = await remoteWorker(answer).beginCheckpoint(2);
    await using _resumed = await remoteWorker(answer).checkpointToResume(silent);
    const finishing = stale.finish(writeCheckpoint(stale.directory, contentOf(2)));
    await expect(finishing).rejects.toEqual(failure('CIRCLET_CHECKPOINT_WRITE'));
    expect(stored()).toEqual(['latest', 'step-000001']);
  });

  it('old checkpoints are pruned on the coordinator', async () => {
    const folder = remoteWorker(server());
    for (const step of [1, 2, 3, 4]) await save(folder, contentOf(step));
    await folder.prune({ keepLast: 1, isKept: (step) => step === 2 });
    expect(stored()).toEqual(['latest', 'step-000002', 'step-000004']);
  });

  it('adopted checkpoints outlive the folder of the resumed run', async () => {
    const resumed = join(root, 'coordinator/first/checkpoints');
    for (const step of [2, 3, 5]) await writeCheckpoint(resumed, contentOf(step));
    const folder = remoteWorker(server(resumed));
    await folder.adoptCheckpoints([5, 2]);
    rmSync(resumed, { recursive: true });
    await folder.adoptCheckpoints([5, 2]);
    expect(stored()).toEqual(['step-000002', 'step-000005']);
    await using newest = await folder.checkpointToResume(() => undefined);
    expect((await readCheckpoint(newest?.path ?? '')).step).toBe(5);
  });

  it('the best checkpoint is found in the run before the resumed one', async () => {
    const best = await writeCheckpoint(join(root, 'coordinator/first/checkpoints'), contentOf(2));
    const metadata = { progress: { best: { step: 2, score: 1, path: best.path } } };
    const last = await writeCheckpoint(join(root, 'coordinator/second/checkpoints'), { ...contentOf(5), metadata });
    const folder = remoteWorker(server(dirname(last.path)));
    await using copy = await folder.openCheckpoint(2);
    expect((await readCheckpoint(copy.path)).step).toBe(2);
    await expect(folder.openCheckpoint(3)).rejects.toEqual(failure('CIRCLET_CHECKPOINT_MISSING'));
  });
});

describe('a worker’s temporary folder', () => {
  const staged = (): string[] => readdirSync(join(root, 'tmp'));
  const bytes = Buffer.alloc(20 * CHUNK_BYTES);
  beforeEach(async () => {
    await writeCheckpoint(join(run, 'checkpoints'), large(1));
    for (const folder of [join(root, 'tmp'), join(run, 'pretrained')]) mkdirSync(folder);
    await writeFile(join(run, 'pretrained/model.safetensors'), bytes);
    vi.stubEnv(process.platform === 'win32' ? 'TEMP' : 'TMPDIR', join(root, 'tmp'));
    return () => vi.unstubAllEnvs();
  });

  type Transfer = (folder: RunFolder, signal: AbortSignal) => Promise<unknown>;
  const saveCheckpoint: Transfer = async (folder, signal) => {
    const upload = await folder.beginCheckpoint(2);
    return await upload.finish(writeCheckpoint(upload.directory, large(2)), undefined, signal);
  };
  const saveModel: Transfer = (folder, signal) =>
    folder.saveFile('model.safetensors', (path) => writeFile(path, bytes), signal);
  const open: Transfer = (folder, signal) => folder.openCheckpoint(1, { signal });
  const resume: Transfer = (folder, signal) => folder.checkpointToResume(silent, { signal });

  // The coordinator never answers the request, so only the signal can end the transfer.
  it.each<[string, string, Transfer]>([
    ['a checkpoint’s upload', 'write', saveCheckpoint],
    ['a checkpoint’s upload', 'commit', saveCheckpoint],
    ['a file’s upload', 'write', saveModel],
    ['a file’s upload', 'commit', saveModel],
    ['a download', 'find', open],
    ['a download', 'read', open],
    ['a resume', 'resume', resume],
    ['a resume', 'read', resume],
    ['the pretrained weights’ download', 'pretrained', (folder, signal) => folder.openPretrained(signal)],
    ['the read of a state', 'read', (folder, signal) => folder.checkpointState(1, /* verifies */ false, signal)],
    ['an adoption', 'adopt', (folder, signal) => folder.adoptCheckpoints([1], signal)],
  ])('is gone, with the coordinator’s draft, when %s is cancelled at `%s`', async (_what, operation, transfer) => {
    const [answer, cancel] = [server(), new AbortController()];
    const folder = remoteWorker(async (request) => {
      const isFirstChunk = ['write', 'pretrained'].includes(operation) && request.offset === 0;
      if (request.operation !== operation || isFirstChunk) return await answer(request);
      await nextTurn();
      cancel.abort(new Error('cancelled'));
      return await new Promise(() => undefined);
    });
    await expect(transfer(folder, cancel.signal)).rejects.toThrow('cancelled');
    await answer({ operation: 'list' });
    const drafts = readdirSync(run, { recursive: true }).filter((name) => name.includes('partial'));
    expect([staged(), drafts]).toEqual([[], []]);
  });

  it('is not made for a checkpoint that there is no time to download', async () => {
    await expect(remoteWorker(server()).openCheckpoint(1, { mayDownload: false })).rejects.toThrow('no time');
    expect(staged()).toEqual([]);
  });

  it('is gone when a teacher that is a checkpoint has changed', async () => {
    const checkpoint = join(run, 'checkpoints/step-000001');
    const teacher = () => ({ weights: checkpoint, recipe: '', checkpoint });
    const worker = remoteWorker(runFolderServer({ runDirectory: run, resumePath: '', teacher }).answer);
    await expect(worker.openTeacher('0'.repeat(64))).rejects.toThrow('teacher has changed');
    expect(staged()).toEqual([]);
  });
});

it('on a shared disk no file content is sent', async () => {
  const answer = server();
  const operations = new Set<string>();
  const folder = runFolderClient(run, (request) => {
    operations.add(request.operation);
    return answer(request);
  });
  const { path } = await save(folder, contentOf(1));
  await folder.saveFile('profile.json', (file) => writeFile(file, '{}'));
  await (await folder.checkpointToResume(silent))?.[Symbol.asyncDispose]();
  expect([...operations]).toEqual(['probe', 'claim', 'resume']);
  expect(readdirSync(run).toSorted()).toEqual([PERMIT, 'checkpoints', 'profile.json']);
  expect((await readCheckpoint(path)).step).toBe(1);
});

it.each(['../escaped', '/tmp/escaped', 'checkpoints/../../escaped', '../../keys.json', 'recipe.yaml', ''])(
  'the coordinator refuses the file name %j',
  async (name) => {
    const answer = server();
    await writeCheckpoint(join(run, 'checkpoints'), contentOf(1));
    await answer({ operation: 'begin', step: 2, upload: 1 });
    const before = readdirSync(root, { recursive: true });
    for (const request of [
      { operation: 'write', data: Buffer.from('x') },
      { operation: 'write', data: Buffer.from('x'), isCheckpoint: true, step: 2 },
      { operation: 'commit' },
      { operation: 'discard' },
      { operation: 'read', step: 1 },
    ]) {
      expect((await answer({ ...request, name, upload: 1 })).error).toContain('is not a file');
    }
    expect(readdirSync(root, { recursive: true })).toEqual(before);
  },
);
