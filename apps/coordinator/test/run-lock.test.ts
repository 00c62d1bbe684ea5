import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { naming, usageError } from '../../../vitest.matchers.ts';
import { LOCK_FILE } from '../src/cluster/run-folder/file-names.ts';
import { createRunDirectory } from '../src/cluster/run-folder/run-directory.ts';
import { lockRun } from '../src/cluster/run-folder/run-lock.ts';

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
