import fs from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { runFolderServer } from '@circlet/checkpoint';
import { writesDone } from '@circlet/common/internal';
import { guardFolder } from '@circlet/common/internal/files';
import { ledgerFile } from '@circlet/ledger';
import { failure, naming } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { stateFile } from '../src/cluster/failover/state-file.ts';
import { keepChosenModel, removeFailoverFiles } from '../src/cluster/job/run-files.ts';
import { LOCK_FILE } from '../src/cluster/run-folder/file-names.ts';
import { runDirectoryAt } from '../src/cluster/run-folder/run-directory.ts';
import { lockRun } from '../src/cluster/run-folder/run-lock.ts';
import { exitCodeOf } from '../src/errors.ts';

const NO_HEARTBEAT = 3_600_000;
const SUPERSEDED = failure('CIRCLET_COORDINATOR_SUPERSEDED');

let run = '';
beforeEach(() => (run = fs.mkdtempSync(join(tmpdir(), 'circlet-lost-'))));
afterEach(() => fs.rmSync(run, { recursive: true }));

const directory = () => runDirectoryAt(run, null, () => new Date());
const put = (name: string, text: string) => fs.writeFileSync(join(run, name), text);
const contents = () => fs.readdirSync(run).map((name) => [name, fs.readFileSync(join(run, name), 'utf8')]);

function statusOf(host: string, pid = 7) {
  const time = new Date().toISOString();
  const figures = { step: null, totalSteps: null, loss: null, imagesPerSecond: null, secondsLeft: null };
  const unknown = { reason: null, launcher: null, hasLauncher: null, dashboard: null, url: null, resumeCommand: null };
  const job = { job: host, phase: 'complete', mayBeRequeued: false, coordinator: { host, pid }, folder: run };
  return JSON.stringify({ ...job, ...figures, ...unknown, startedAt: time, updatedAt: time, scores: [], hosts: [] });
}

describe('a coordinator that has lost its run, but not noticed', () => {
  it.each(
    Object.entries({
      trains: () => put(LOCK_FILE, 'process 7 on elsewhere\n'),
      'is writing the lock': () => put(LOCK_FILE, ''),
      'has finished': () => {
        put('status.json', statusOf('elsewhere'));
        return fs.rmSync(join(run, LOCK_FILE));
      },
    }),
  )('changes nothing if its successor %s, even after it has released the lock', async (_when, takeOver) => {
    const lock = await lockRun(run, NO_HEARTBEAT);
    const warn = vi.fn();
    await using ledger = ledgerFile(run, Buffer.alloc(0), warn);
    ledger.append('own\n');
    await ledger.sync();
    put('coordinator-1.state', 'the successor’s');
    takeOver();
    const before = contents();
    ledger.append('late\n');
    directory().log('late');
    expect(() => directory().write('report.json', '')).toThrow();
    expect(() => removeFailoverFiles(stateFile(run, 1, '', warn), directory())).toThrow(SUPERSEDED);
    directory().discardIfEmpty();
    const { answer } = runFolderServer({ runDirectory: run, resumePath: '' });
    for (const operation of ['claim', 'begin', 'write']) {
      expect((await answer({ operation, name: 'model.safetensors' })).errorCode).toBe('CIRCLET_COORDINATOR_SUPERSEDED');
    }
    await expect(lock.whenLost).rejects.toEqual(SUPERSEDED);
    expect(exitCodeOf(lock.lostError())).toBe(1);
    lock[Symbol.dispose]();
    directory().log('later');
    await writesDone(run);
    expect(contents()).toEqual(before);
    expect(warn).not.toHaveBeenCalled();
  });

  it('copies no chosen model, even if it has just made the folder for it', async () => {
    using _lock = await lockRun(run, NO_HEARTBEAT);
    put('report.json', JSON.stringify({ steps: 2, candidates: [] }));
    put('model.safetensors', 'chosen');
    const kept = join(run, 'chosen/step-000002');
    // This guard is asked after the lock's, so the run is lost just after the first check.
    using _rival = guardFolder(kept, { assertMayWrite: () => put(LOCK_FILE, 'process 7 on elsewhere\n') });
    await expect(keepChosenModel(directory())).rejects.toEqual(SUPERSEDED);
    expect(fs.readdirSync(kept)).toEqual([]);
  });

  it('may write again when it locks the run anew', async () => {
    {
      using _lost = await lockRun(run, NO_HEARTBEAT);
      put(LOCK_FILE, 'process 7 on elsewhere\n');
    }
    fs.rmSync(join(run, LOCK_FILE));
    put('.writer-7', '');
    using _lock = await lockRun(run, NO_HEARTBEAT);
    directory().write('new', '');
    // The permit of the earlier job's worker is gone.
    expect(fs.readdirSync(run).toSorted()).toEqual([LOCK_FILE, 'new']);
  });
});

it('a run goes on if a user removes its lock', async () => {
  put('status.json', statusOf('an earlier job'));
  using lock = await lockRun(run, NO_HEARTBEAT);
  fs.rmSync(join(run, LOCK_FILE));
  directory().write('new', '');
  expect(lock.lostError()).toBeNull();
});

it.each([
  ['no job', null, false],
  ['this job', [hostname(), process.pid], false],
  ['another job of this host', [hostname(), process.pid + 1], true],
  ['a job with the same process id on another host', ['elsewhere', process.pid], true],
] as const)('a missing lock and the status of %s decide whether the run is lost', async (_whose, writer, isLost) => {
  using lock = await lockRun(run, NO_HEARTBEAT);
  if (writer !== null) put('status.json', statusOf(writer[0], writer[1]));
  fs.rmSync(join(run, LOCK_FILE));
  expect(lock.lostError() !== null).toBe(isLost);
});

it('a lock that cannot be read fails the writes of that time, and not the run', async () => {
  using lock = await lockRun(run, NO_HEARTBEAT);
  const [file, aside] = [join(run, LOCK_FILE), join(run, 'aside')];
  fs.renameSync(file, aside);
  fs.mkdirSync(file);
  expect(() => directory().write('new', '')).toThrow(/EISDIR/);
  fs.rmdirSync(file);
  fs.renameSync(aside, file);
  directory().write('new', '');
  expect(lock.lostError()).toBeNull();
});

describe('a run whose disk is away', () => {
  it('does not make its folder anew, and goes on when it is back', async () => {
    const [folder, away] = [join(run, 'disk/one'), join(run, 'away')];
    using lock = await lockRun(folder, NO_HEARTBEAT);
    const { answer } = runFolderServer({ runDirectory: folder, resumePath: '' });
    const claim = () => answer({ operation: 'claim', isCheckpoint: true });
    fs.renameSync(join(run, 'disk'), away);
    expect(await claim()).toMatchObject({ errorCode: 'EIO', error: naming(folder, 'not mounted') });
    const gone = runDirectoryAt(folder, null, () => new Date());
    removeFailoverFiles(stateFile(folder, 1, '', expect.unreachable), gone);
    gone.discardIfEmpty();
    expect([fs.readdirSync(run), lock.lostError()]).toEqual([['away'], null]);
    fs.renameSync(away, join(run, 'disk'));
    expect(await claim()).toEqual({});
  });

  it.skipIf(process.platform !== 'linux')('writes nothing into the empty mount point, even after its end', async () => {
    const [folder, below] = [join(run, 'one'), join(run, 'below')];
    const disk = fs.mkdtempSync('/dev/shm/circlet-disk-');
    onTestFinished(() => fs.rmSync(disk, { recursive: true }));
    fs.mkdirSync(below);
    fs.symlinkSync(disk, folder);
    const lock = await lockRun(folder, NO_HEARTBEAT);
    fs.rmSync(folder);
    fs.symlinkSync(below, folder);
    const write = () => runDirectoryAt(folder, null, () => new Date()).write('report.json', '');
    expect(write).toThrow('not mounted');
    lock[Symbol.dispose]();
    expect(write).toThrow('not mounted');
    expect(fs.readdirSync(below)).toEqual([]);
  });
});

it('no writer of a run goes around the fence', () => {
  const folders = [
    ...['failover', 'health', 'job', 'output', 'report', 'run-folder', 'telemetry'].map(
      (name) => `../src/cluster/${name}`,
    ),
    ...['checkpoint', 'elastic', 'loop', 'selection'].map((name) => `../../worker/src/${name}`),
    '../../../packages/runtime/checkpoint/src',
  ].map((folder) => join(import.meta.dirname, folder));
  const unfenced = folders.flatMap((folder) =>
    fs.readdirSync(folder, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
      const source = name.endsWith('.ts') ? fs.readFileSync(join(folder, name), 'utf8') : '';
      const imports = source.match(/import \{[^}]*\} from 'node:fs(\/promises)?'/g)?.join() ?? '';
      return /\b(appendFile|createWriteStream|f?truncate|link|mkdir|rename|rm|symlink|unlink|writeFile)(Sync)?\b/.test(
        imports,
      )
        ? name.replaceAll('\\', '/')
        : [];
    }),
  );
  // These write the lock itself, a worker's temporary folder, the probe for a shared disk, and a link after a check.
  expect(unfenced.toSorted()).toEqual([
    'adopt-checkpoint.ts',
    'run-lock.ts',
    'transfer/file-transfer.ts',
    'transfer/run-folder-client.ts',
    'transfer/teacher-file.ts',
  ]);
});
