// A program that a signal has ended has given no answer, whatever it has printed.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { askProgram, runNode } from '@circlet/common/internal';
import { temporaryFolder } from '@circlet/testing/folders';
import { afterEach, expect, it, vi } from 'vitest';
import { hostNameOf } from '../../src/cluster/launchers/ssh/connection.ts';
import type { Task } from '../../src/cluster/launchers/task.ts';
import type { TaskStop } from '../../src/cluster/launchers/task-stop.ts';
import { watchSlurmJob, wrapperWarning } from '../../src/cluster/launchers/wrappers.ts';
import * as processTree from '../../src/cluster/processes/process-tree.ts';

afterEach(() => void vi.useRealTimers().unstubAllEnvs().restoreAllMocks());

/** Puts a program on the PATH that is killed after a part of its first answer. */
async function killedOnce(name: string, part: string, whole: string) {
  const folder = await temporaryFolder();
  const script = `#!/bin/sh\n[ -e "$0.asked" ] && echo '${whole}' && exit\n: >"$0.asked"; echo '${part}'; kill -HUP $$\n`;
  writeFileSync(join(folder.path, name), script, { mode: 0o755 });
  vi.stubEnv('PATH', folder.path);
  return folder;
}

const TASK = { launcher: 'Slurm', rank: 0 } as Task;
const underNpm = () =>
  vi
    .spyOn(processTree, 'ancestorsOf')
    .mockReturnValue([{ pid: 1, began: '', name: 'npm', command: 'npm exec' }] as never);

it('asks ssh again for the name of a host', async () => {
  await using _ssh = await killedOnce('ssh', 'hostname 10.', 'hostname 10.0.0.2');
  expect(await hostNameOf('alias')).toBe('10.0.0.2');
});

it("asks squeue again for the job's state", async () => {
  await using _squeue = await killedOnce('squeue', '7 CO', '7 COMPLETING');
  underNpm();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const reason = new Promise((request) =>
    watchSlurmJob(TASK, { SLURM_JOB_ID: '7' }, { request } as unknown as TaskStop),
  );
  vi.advanceTimersToNextTimer();
  expect(await reason).toContain('COMPLETING');
});

it('asks again while it blocks, and gives up on a program that is always killed or too slow', async () => {
  await using folder = await temporaryFolder();
  const killedFirst = `if (!fs.existsSync('asked')) fs.writeFileSync('asked', ''), process.kill(process.pid, 'SIGKILL'); 'whole'`;
  expect(runNode(['-p', killedFirst], { cwd: folder.path })).toMatchObject({ status: 0, stdout: 'whole\n' });
  expect(await askProgram('/bin/sh', ['-c', 'echo part; kill -KILL $$'])).toBeNull();
  expect(await askProgram('/bin/sh', ['-c', 'echo part; read never'], 1)).toBeNull();
});

it("warns of a wrapper, except in doctor's trial runs", () => {
  underNpm();
  expect([{}, { CIRCLET_DOCTOR_RUN: 'folder' }].map((env) => wrapperWarning(TASK, env) !== null)).toEqual([
    true,
    false,
  ]);
});
