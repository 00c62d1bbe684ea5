import fs, {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { writesDone } from '@circlet/common/internal';
import { assertMayWrite, confirmMayWrite } from '@circlet/common/internal/files';
import { failure, naming, usageError } from '@circlet/testing/matchers';
import { refuseCall } from '@circlet/testing/refused-calls';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { LOCK_FILE } from '../src/cluster/run-folder/file-names.ts';
import { createRunDirectory } from '../src/cluster/run-folder/run-directory.ts';
import { assertNotRunningElsewhere, lockRun, seizeLock } from '../src/cluster/run-folder/run-lock.ts';

let runs = '';
let runDir = '';
beforeEach(() => {
  runs = mkdtempSync(join(tmpdir(), 'circlet-lock-'));
  runDir = join(runs, 'job');
});
afterEach(() => rmSync(runs, { recursive: true }));

describe('the lock of a run', () => {
  it('refuses a second job while the first one lives, and leaves nothing behind', async () => {
    {
      using _lock = await lockRun(runDir, 20);
      await expect(lockRun(runDir, 200)).rejects.toEqual(usageError(String(process.pid)));
      expect(createRunDirectory({ root: runs, path: runDir, recipeName: 'x', now: () => new Date() }).path).toBe(
        runDir,
      );
    }
    expect(existsSync(runDir)).toBe(false);
  });

  it('stays with a suspended job of this host, which has no heartbeat', async () => {
    using _lock = await lockRun(runDir, 3_600_000);
    await expect(lockRun(runDir, 1)).rejects.toEqual(usageError(String(process.pid)));
  });

  it('is renewed by the attempts of a write that blocks the heartbeat', async () => {
    using _lock = await lockRun(runDir, 5);
    utimesSync(join(runDir, LOCK_FILE), 0, 0);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30);
    assertMayWrite(join(runDir, 'report.json'));
    expect(statSync(join(runDir, LOCK_FILE)).mtimeMs).toBeGreaterThan(0);
  });

  it('tells a holder that a job of another host has replaced it, and leaves that job’s lock', async () => {
    {
      using lock = await lockRun(runDir, 5);
      writeFileSync(join(runDir, LOCK_FILE), 'process 7 on elsewhere\n');
      await expect(lock.whenLost).rejects.toMatchObject({ code: 'CIRCLET_COORDINATOR_SUPERSEDED' });
    }
    expect(existsSync(join(runDir, LOCK_FILE))).toBe(true);
  });

  it('tells a holder that was suspended that its successor has come and gone', async () => {
    using lock = await lockRun(runDir, 1);
    rmSync(join(runDir, LOCK_FILE));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30);
    await expect(lock.whenLost).rejects.toMatchObject({ code: 'CIRCLET_COORDINATOR_SUPERSEDED' });
  });

  it.each(['taken', 'renewed'])('has a warning if it cannot be %s', async (when) => {
    const spoil = (): void => {
      rmSync(join(runDir, LOCK_FILE), { force: true });
      mkdirSync(join(runDir, LOCK_FILE), { recursive: true });
    };
    if (when === 'taken') spoil();
    using lock = await lockRun(runDir, 20);
    if (when === 'renewed') spoil();
    expect(await lock.whenFailed).toEqual(naming('cannot lock', runDir));
  });

  it('passes from a killed job to one of two that start together', async () => {
    mkdirSync(runDir);
    writeFileSync(join(runDir, LOCK_FILE), 'a killed process');
    const results = await Promise.allSettled([lockRun(runDir, 20), lockRun(runDir, 20)]);
    results.forEach((result) => result.status === 'fulfilled' && result.value[Symbol.dispose]());
    expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  });
});

const NO_HEARTBEAT = 3_600_000;
const lockPath = () => join(runDir, LOCK_FILE);

function leaveLock(text: string): void {
  mkdirSync(runDir, { recursive: true });
  writeFileSync(lockPath(), text);
}

/** Makes the calls of a function of `node:fs` fail as on a failing disk, as far as `when` says so. */
function failDisk(name: 'openSync' | 'writeFileSync', when = (..._args: unknown[]) => true, code = 'EIO'): void {
  const real = fs[name] as (...args: unknown[]) => never;
  const spy = vi.spyOn(fs, name).mockImplementation((...args: unknown[]) => {
    if (when(...args)) throw Object.assign(new Error(code), { code });
    return real(...args);
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    return syncBuiltinESMExports();
  });
}

describe('a job that starts', () => {
  it.each([
    ['another host', `process ${process.pid} on elsewhere`],
    ['this host, whose process id another program has now', `process ${process.pid} on ${hostname()}\nid\nlong ago\n`],
    ['this host', `process 99999999 on ${hostname()}\nid\nundefined\n`],
  ])('takes over from one that was killed on %s', async (_where, text) => {
    leaveLock(text);
    using lock = await lockRun(runDir, 1);
    expect(lock.lostError()).toBeNull();
    expect(readFileSync(lockPath(), 'utf8')).not.toBe(text);
  });

  it('does not wait if there is no lock, and removes only the folders that it has made', async () => {
    const numListeners = process.listenerCount('exit');
    (await lockRun(join(runDir, 'a/b'), NO_HEARTBEAT))[Symbol.dispose]();
    expect([fs.readdirSync(runs), process.listenerCount('exit')]).toEqual([[], numListeners]);
  });

  it('does not overwrite a lock that a rival has created since it looked', async () => {
    const results = await Promise.allSettled([lockRun(runDir, NO_HEARTBEAT), lockRun(runDir, NO_HEARTBEAT)]);
    results.forEach((result) => result.status === 'fulfilled' && result.value[Symbol.dispose]());
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
  });

  it('locks a full disk without making room, and names itself once there is some', async () => {
    let isFull = true;
    failDisk('writeFileSync', () => isFull, 'ENOSPC');
    using lock = await lockRun(runDir, NO_HEARTBEAT);
    expect([lock.lostError(), readFileSync(lockPath(), 'utf8')[0]]).toEqual([null, '\0']);
    isFull = false;
    expect([lock.lostError(), readFileSync(lockPath(), 'utf8')]).toEqual([null, naming(`process ${process.pid}`)]);
  });

  it('marks its refusal, so that a scheduled job can wait for the earlier one', async () => {
    using _lock = await lockRun(runDir, NO_HEARTBEAT);
    await expect(lockRun(runDir)).rejects.toMatchObject({ isLocked: true });
  });

  it.each(['r', 'wx'])('fails for now if the disk fails to open the lock with "%s"', async (flag) => {
    failDisk('openSync', (_path, given) => given === flag);
    const error = await lockRun(runDir).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ name: 'NodeFaultError', cause: { code: 'EIO' } });
  });
});

describe('the holder', () => {
  it('keeps renewing its lock, so that other hosts see that it lives', async () => {
    using _lock = await lockRun(runDir, 5);
    utimesSync(lockPath(), 1, 1);
    await expect.poll(() => statSync(lockPath()).mtimeMs, { interval: 5, timeout: 20_000 }).toBeGreaterThan(1_000);
  });

  it.each([
    ['a share where it may not set the times of a file', false],
    ['a bucket that only replaces files', true],
  ])('renews its lock on %s', async (_where, isBucket) => {
    refuseCall('utimes', 'EPERM', runDir);
    refuseCall('writeFile', 'EPERM', runDir, (_path, _text, options) => isBucket === (options !== undefined));
    using lock = await lockRun(runDir, 20);
    utimesSync(lockPath(), 1, 1);
    await expect.poll(() => statSync(lockPath()).mtimeMs, { interval: 5, timeout: 20_000 }).toBeGreaterThan(1_000);
    // A lock that is being replaced is empty for a moment, which is no loss.
    for (let turn = 0; turn < 2_000; turn++) expect(await nextTurn(lock.lostError())).toBeNull();
  });

  it('reads its lock without blocking before a write in the background', async () => {
    using _lock = await lockRun(runDir, NO_HEARTBEAT);
    failDisk('openSync');
    await expect(confirmMayWrite(runDir)).resolves.toBeUndefined();
  });

  it('names its successor, and stays out even if its own lock returns', async () => {
    using lock = await lockRun(runDir, NO_HEARTBEAT);
    const own = readFileSync(lockPath(), 'utf8');
    leaveLock('process 7 on elsewhere\n');
    expect(lock.lostError()?.message).toContain('process 7 on elsewhere');
    leaveLock(own);
    expect(() => assertMayWrite(runDir)).toThrow(failure('CIRCLET_COORDINATOR_SUPERSEDED'));
  });

  it.each([
    ['its lock was removed', () => rmSync(lockPath()), true],
    ['its run has removed its own folder', () => rmSync(runDir, { recursive: true }), false],
    ['it has lost the run, which is an error', () => leaveLock('process 7 on elsewhere\n'), false],
  ])('warns only of a lock that others could take, if %s', async (_why, change, isExpected) => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    onTestFinished(() => void vi.useRealTimers());
    const utimes = vi.spyOn(fs.promises, 'utimes').mockRejectedValue(Object.assign(new Error(), { code: 'ENOENT' }));
    syncBuiltinESMExports();
    onTestFinished(() => {
      utimes.mockRestore();
      return syncBuiltinESMExports();
    });
    using lock = await lockRun(runDir, NO_HEARTBEAT);
    change();
    await vi.advanceTimersByTimeAsync(NO_HEARTBEAT);
    await writesDone(runDir);
    const warning = await Promise.race([lock.whenFailed, new Promise(setImmediate)]);
    expect(typeof warning === 'string').toBe(isExpected);
  });

  it('lets its process write to the folder after the run, when the lock is gone or another job’s', async () => {
    (await lockRun(runDir, NO_HEARTBEAT))[Symbol.dispose]();
    leaveLock('process 7 on elsewhere\n');
    expect(() => assertMayWrite(runDir)).not.toThrow();
  });
});

describe('a failover', () => {
  it('seizes the lock at once, even in a process that has lost it before', async () => {
    {
      using _lost = await lockRun(runDir, NO_HEARTBEAT);
      leaveLock('process 7 on elsewhere\n');
    }
    {
      using lock = seizeLock(runDir);
      expect(() => assertMayWrite(runDir)).not.toThrow();
      leaveLock('process 8 on elsewhere\n');
      expect(lock.lostError()).toEqual(failure('CIRCLET_COORDINATOR_SUPERSEDED'));
    }
    seizeLock(runDir)[Symbol.dispose]();
    expect(fs.readdirSync(runDir)).toEqual([]);
  });

  it('does not go on without its lock because the disk fails', () => {
    failDisk('writeFileSync');
    expect(() => seizeLock(runDir)).toThrow(expect.objectContaining({ name: 'NodeFaultError' }));
  });

  it('goes on with a warning if it may not write the lock', async () => {
    failDisk('writeFileSync', () => true, 'EACCES');
    using lock = seizeLock(runDir);
    expect([lock.lostError(), await lock.whenFailed]).toEqual([null, naming('cannot lock', 'EACCES')]);
  });

  it('leaves a coordinator of this host to the test of its port', async () => {
    await expect(assertNotRunningElsewhere(runDir)).resolves.toBeUndefined();
    using _lock = await lockRun(runDir, NO_HEARTBEAT);
    await expect(assertNotRunningElsewhere(runDir)).resolves.toBeUndefined();
  });

  it('is refused while a coordinator on another host renews the lock', async () => {
    leaveLock('process 7 on elsewhere\n');
    let seconds = 0;
    const renewals = setInterval(() => utimesSync(lockPath(), ++seconds, seconds), 5);
    onTestFinished(() => clearInterval(renewals));
    await expect(assertNotRunningElsewhere(runDir)).rejects.toEqual(usageError('process 7 on elsewhere'));
  });
});
