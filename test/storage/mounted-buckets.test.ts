// mounts.long.test.ts has real mounts. Here a folder named `bucket` refuses single calls.
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeCheckpoint } from '@circlet/checkpoint';
import { bucketLimitOf, publishFolder, replaceOutput, workingPathOf } from '@circlet/common/internal';
import { contentOf } from '@circlet/testing/checkpoint-content';
import { failure, usageError } from '@circlet/testing/matchers';
import { refuseCall } from '@circlet/testing/refused-calls';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { prepare } from '../../apps/coordinator/src/cli/commands/prepare.ts';
import { withLocalRuns } from '../../apps/coordinator/src/cluster/storage/download-run.ts';
import { runMirror } from '../../apps/coordinator/src/cluster/storage/run-mirror.ts';
import { provisionalCopy } from '../../apps/coordinator/src/cluster/storage/working-copy.ts';
import { writeImageFolder } from '../e2e/support/images.ts';

let root = '';
let bucket = '';
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'circlet-mounted-'));
  bucket = join(root, 'bucket');
  fs.mkdirSync(bucket);
  vi.stubEnv('XDG_CACHE_HOME', join(root, 'cache'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  fs.rmSync(root, { recursive: true });
});

const filesIn = (folder: string) =>
  fs
    .readdirSync(folder, { recursive: true, withFileTypes: true })
    .flatMap((entry) => (entry.isFile() ? entry.name : []));

it.each([
  ['appendFileSync', 'EPERM', 'append to a file'],
  ['renameSync', 'EMFILE', 'rename a folder'],
  ['appendFileSync', 'ENOSPC', null],
  ['utimes', 'EPERM', null],
] as const)('a folder where %s gives %s is a bucket that cannot: %s', (call, code, limit) => {
  refuseCall(call, code, bucket);
  expect([bucketLimitOf(join(bucket, 'new/run')), fs.readdirSync(bucket)]).toEqual([limit, []]);
});

it.each(['appendFileSync', 'renameSync'] as const)('one passing fault of %s makes no bucket', (call) => {
  let numCalls = 0;
  refuseCall(call, 'EIO', bucket, () => numCalls++ === 0);
  expect([bucketLimitOf(bucket), numCalls]).toEqual([null, 2]);
});

it('a bucket that deletes nothing is refused', () => {
  refuseCall('appendFileSync', 'EPERM', bucket);
  refuseCall('rmSync', 'EPERM', bucket);
  expect(() => bucketLimitOf(bucket)).toThrow(usageError(bucket, '--allow-delete'));
});

it('a disk that begins to fail is not taken for such a bucket', () => {
  for (const call of ['appendFileSync', 'rmSync'] as const) refuseCall(call, 'EIO', bucket);
  expect(bucketLimitOf(bucket)).toBeNull();
});

it('an output for a bucket is made locally, and leaves nothing there', async () => {
  refuseCall('appendFileSync', 'EPERM', bucket);
  const write = vi.fn((path: string) => fs.promises.writeFile(path, 'whole'));
  await replaceOutput(join(bucket, 'model'), write);
  expect(write.mock.calls[0]![0].startsWith(join(root, 'cache'))).toBe(true);
  expect([filesIn(root), fs.readFileSync(join(bucket, 'model'), 'utf8')]).toEqual([['model'], 'whole']);
});

it('an output into the folder of a run leaves the working copy of that run alone', async () => {
  const folder = await workingPathOf(bucket);
  fs.mkdirSync(folder);
  fs.writeFileSync(join(folder, 'model'), 'trained');
  refuseCall('appendFileSync', 'EPERM', bucket);
  await replaceOutput(join(bucket, 'model'), async (path) => {
    await fs.promises.writeFile(path, 'whole');
    expect(fs.readdirSync(folder)).toEqual(['model']);
  });
  expect(fs.readFileSync(join(folder, 'model'), 'utf8')).toBe('trained');
});

it('an output may take the name of a folder that has held another', async () => {
  refuseCall('appendFileSync', 'EPERM', bucket);
  const [path, write] = [join(bucket, 'model'), (partial: string) => fs.promises.writeFile(partial, 'whole')];
  fs.mkdirSync(path);
  await replaceOutput(join(path, 'page'), write);
  fs.rmSync(path, { recursive: true });
  await replaceOutput(path, write);
  expect(fs.readFileSync(path, 'utf8')).toBe('whole');
});

function prepareInBucket(): Promise<number> {
  const data = writeImageFolder(join(root, 'images'), { classes: 2, imagesPerClass: 2 });
  return prepare({ data, out: bucket, kind: 'auto', kernel: 'linear', fit: 'fill', shardMegabytes: '1' });
}

it('prepare keeps a person’s file in a bucket, even if an earlier attempt has left its local folder', async () => {
  refuseCall('appendFileSync', 'EPERM', bucket);
  fs.mkdirSync(await workingPathOf(bucket));
  fs.writeFileSync(join(bucket, 'classes.jsonl'), 'mine');
  await expect(prepareInBucket()).rejects.toThrow(failure('CIRCLET_DATA_PREPARE', bucket, 'classes.jsonl'));
});

it('prepare finishes a copy to a bucket that has failed halfway', async () => {
  refuseCall('appendFileSync', 'EPERM', bucket);
  let isFull = true;
  refuseCall('writeFile', 'ENOSPC', join(bucket, 'prepared.json'), () => isFull);
  await expect(prepareInBucket()).rejects.toThrow(failure('CIRCLET_DATA_PREPARE_WRITE', bucket, 'ENOSPC'));
  isFull = false;
  await prepareInBucket();
  expect([filesIn(bucket).includes('prepared.json'), filesIn(join(root, 'cache/circlet/mounted'))]).toEqual([true, []]);
});

it('prepare blames neither space nor permissions for another fault', async () => {
  refuseCall('writeFile', 'ENOTSUP', join(bucket, 'preparing.json'));
  await expect(prepareInBucket()).rejects.toThrow(failure('CIRCLET_DATA_PREPARE_WRITE', 'the file system'));
});

it('prepare takes an empty folder that another process is just trying', async () => {
  fs.mkdirSync(join(bucket, `.probe-${randomUUID()}`));
  expect(await prepareInBucket()).toBe(0);
});

it.each(['.probe-list.txt', 'photos.tar.001.partial', 'x.json.12.partial'])(
  'prepare does not take %s for a temporary file',
  async (name) => {
    fs.writeFileSync(join(bucket, name), 'mine');
    await expect(prepareInBucket()).rejects.toThrow(failure('CIRCLET_DATA_PREPARE', name));
    fs.renameSync(join(bucket, name), join(bucket, 'cmc.png.circlet-7.partial'));
    fs.writeFileSync(join(bucket, `.probe-${randomUUID()}-renamed`), 'a');
    expect(await prepareInBucket()).toBe(0);
  },
);

it('a run uploads its own files, and a person’s stay when its working folder is replaced', async () => {
  const open = async () => (await withLocalRuns({ runs: 'runs', runDir: bucket }, expect.unreachable, true)).runDir;
  const folder = await open();
  await publishFolder(join(folder, 'report'), 'report', (draft) => fs.writeFileSync(join(draft, 'index.html'), 'a'));
  const mine = ['secrets.yaml', 'report/notes.txt'];
  for (const name of ['coordinator.log', ...mine]) fs.writeFileSync(join(folder, name), 'text');
  await runMirror(folder, bucket).saveAll();
  expect(filesIn(bucket).toSorted()).toEqual(['circlet-report.sha256', 'coordinator.log', 'index.html']);
  await open();
  expect(fs.existsSync(folder)).toBe(false);
  expect(filesIn(join(folder, '..')).toSorted()).toEqual(['notes.txt', 'secrets.yaml']);
});

it('a report that was edited in the bucket moves aside there, and an unedited one is replaced', async () => {
  const mirror = runMirror(root, bucket);
  const report = async (text: string) => {
    await publishFolder(join(root, 'report'), 'report', (draft) => {
      for (const name of ['index.html', 'loss.png']) fs.writeFileSync(join(draft, name), `${text} ${name}`);
    });
    await mirror.saveAll();
  };
  await report('first');
  const edited = Buffer.of(0x89, 0xff, 0);
  fs.writeFileSync(join(bucket, 'report/loss.png'), edited);
  await report('second');
  await report('third');
  expect(fs.readFileSync(join(bucket, 'report/loss.png'), 'utf8')).toBe('third loss.png');
  expect(fs.globSync(join(bucket, 'earlier-*/report/*')).map((path) => fs.readFileSync(path))).toEqual([edited]);
});

it('a folder with a person’s recipe is refused, and that of a run without results begins again', async () => {
  const open = () => withLocalRuns({ runs: 'runs', runDir: bucket }, expect.unreachable, true);
  fs.writeFileSync(join(bucket, 'recipe.yaml'), '');
  await expect(open()).rejects.toThrow(usageError(bucket, 'recipe.yaml'));
  fs.writeFileSync(join(bucket, 'coordinator.log'), '');
  expect(await open()).toMatchObject({ runUrl: bucket });
});

it.each([
  ['no job has begun in is removed', 'recipe.yaml', false, false],
  ['a job has begun in stays', 'status.json', false, true],
  ['an earlier job has left stays', 'recipe.yaml', true, true],
])('a working copy that %s', async (_title, file, isEarlier, stays) => {
  const folder = await workingPathOf(bucket);
  if (isEarlier) fs.mkdirSync(folder);
  {
    using _copy = await provisionalCopy(bucket);
    fs.mkdirSync(folder, { recursive: true });
    fs.writeFileSync(join(folder, file), '');
  }
  expect(fs.existsSync(folder)).toBe(stays);
});

it('a model is copied again, even if its size and its coarse time stamp are the same', async () => {
  const [mirror, draft] = [runMirror(root, bucket), join(root, 'draft')];
  for (const weights of ['last', 'best']) {
    fs.writeFileSync(draft, weights);
    fs.utimesSync(draft, 1, 1);
    fs.renameSync(draft, join(root, 'model'));
    await mirror.saveFile('model');
  }
  expect(fs.readFileSync(join(bucket, 'model'), 'utf8')).toBe('best');
});

it('a run in a bucket keeps no trace of a pruned checkpoint or a killed copy, and resumes on an empty disk', async () => {
  const open = async () => (await withLocalRuns({ runs: 'runs', runDir: bucket }, expect.unreachable, true)).runDir;
  const folder = await open();
  const mirror = runMirror(folder, bucket);
  for (const step of [1, 2]) {
    fs.rmSync(folder, { recursive: true, force: true });
    await writeCheckpoint(join(folder, 'checkpoints'), contentOf(step));
    fs.writeFileSync(join(folder, 'recipe.yaml'), '');
    await mirror.saveCheckpoint(step);
  }
  await mirror.prune({ keepLast: 1 });
  fs.rmSync(folder, { recursive: true });
  fs.writeFileSync(join(bucket, 'model.safetensors.circlet-7.partial'), '');
  await open();
  for (const copy of [bucket, folder]) {
    expect(fs.readdirSync(copy).toSorted()).toEqual(['checkpoints', 'recipe.yaml']);
    expect(fs.readdirSync(join(copy, 'checkpoints')).toSorted()).toEqual(['latest', 'step-000002']);
  }
  refuseCall('writeFile', 'EIO', bucket);
  await expect(mirror.saveCheckpoint(2)).rejects.toThrow(failure('CIRCLET_STORAGE_UNAVAILABLE', bucket, 'file system'));
});

// This comes last, because the process remembers that the device renames nothing.
it('an output is replaced in a bucket that renames and deletes nothing', async () => {
  refuseCall('appendFileSync', 'EPERM', bucket);
  refuseCall('renameSync', 'ENOSYS', bucket);
  refuseCall(
    'rmSync',
    'EPERM',
    bucket,
    (path) => fs.statSync(String(path), { throwIfNoEntry: false })?.isFile() === true,
  );
  const path = join(bucket, 'page');
  fs.writeFileSync(path, 'earlier');
  await replaceOutput(path, (partial) => fs.promises.writeFile(partial, 'whole'));
  expect([fs.readdirSync(bucket), fs.readFileSync(path, 'utf8')]).toEqual([['page'], 'whole']);
});
