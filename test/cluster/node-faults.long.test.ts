import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { type Place, temporaryPlace } from '../e2e/support/place.ts';
import { circlet, entries, type ProgramOptions, start } from '../e2e/support/program.ts';
import { twoNodes, whyNot } from './support/nodes.ts';
import { startSlurm, whyNoSlurm } from './support/slurm.ts';
import { slurmVariables } from './support/tasks.ts';

type Environment = ProgramOptions['env'];

/** Runs one task for each environment, and returns how they end. */
function job(place: Place, args: readonly string[], ...environments: Environment[]) {
  const tasks = environments.map(async (more, rank) => {
    const env = { ...slurmVariables(place, rank, environments.length), ...more };
    await using task = circlet(['launch', `--recipe=${place.recipe({ steps: 1 })}`, ...args], { cwd: place.path, env });
    return await task.ended;
  });
  return Promise.all(tasks);
}

function withNvidiaSmi(place: Place, script: string): Environment {
  mkdirSync(join(place.path, 'driver'));
  writeFileSync(join(place.path, 'driver/nvidia-smi'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return { PATH: `${place.path}/driver${delimiter}${process.env['PATH']}`, CUDA_VISIBLE_DEVICES: undefined };
}

it('exits with 1 for a failing driver, and with 2 for a job that has asked for no GPU', async () => {
  using place = temporaryPlace();
  const [broken, hidden] = [withNvidiaSmi(place, 'exit 9'), { CUDA_VISIBLE_DEVICES: '' }];
  const fault = { code: 1, stderr: naming('nvidia-smi') };
  expect(await job(place, [], hidden, broken)).toMatchObject([fault, fault]);
  expect(await job(place, [], broken)).toMatchObject([fault]);
  expect(await job(place, ['--device=gpu'], hidden, hidden)).toMatchObject([{ code: 2 }, { code: 2 }]);
});

it('tells a node without internet what to run on the login node', async ({ skip }) => {
  skip(whyNot() !== '', whyNot());
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const closedPort = 'http://127.0.0.1:9';
  const launch = ['circlet', 'launch', `--recipe=${place.recipe({ steps: 1 })}`, '--device=cpu'];
  const run = (env: Environment, ...more: string[]) =>
    nodes.a.start([...launch, ...more], { ...slurmVariables(place, 0, 1), ...env }).ended;
  const withoutTensorflow = { XDG_CACHE_HOME: join(place.path, 'cache'), CIRCLET_TENSORFLOW_DIR: '' };
  expect(await run({ ...withoutTensorflow, PIP_INDEX_URL: closedPort, PIP_RETRIES: '0' })).toMatchObject({
    code: 1,
    stderr: naming('login node', 'circlet install'),
  });
  const withoutModel = { HF_HUB_CACHE: join(place.path, 'hub'), HF_ENDPOINT: closedPort };
  const stderr = naming('login node', 'circlet import --weights=hf://some/model');
  expect(await run(withoutModel, '--pretrained=hf://some/model')).toMatchObject({ code: 1, stderr });
  expect(await run({ ...withoutModel, HF_HUB_OFFLINE: '1' }, '--pretrained=hf://some/model')).toMatchObject({
    code: 2,
    stderr,
  });
});

it("retries a node's passing fault in the Slurm script, but not a wrong command", async ({ skip }) => {
  skip(whyNoSlurm() !== '', whyNoSlurm());
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  using slurm = await startSlurm(place, nodes);
  const once = '[ "$(hostname)" = hostb ] && mkdir failed 2>/dev/null && exit 9; echo No devices were found';
  writeFileSync(join(place.path, 'bin/nvidia-smi'), `#!/bin/sh\n${once}\n`, { mode: 0o755 });
  const args = [`--recipe=${place.recipe({ steps: 1 })}`, '--run-dir=job', '--skip-embeddings'];
  await slurm.submit(['--wait'], args);
  expect(slurm.log().match(/^Attempt.*/gm)).toEqual(['Attempt 1 ended with exit code 1.']);
  await expect(slurm.submit(['--wait'], [...args, '--lr=fast'])).rejects.toThrow('exited with 2');
  expect(slurm.log().match(/^Attempt/gm)).toHaveLength(1);
});

it.for([
  { script: '"$@"; true', isWarned: true },
  { script: 'exec "$@"', isWarned: false },
  { script: 'trap : TERM; "$@"; true', isWarned: false },
])('warns of a shell that SIGTERM would end: $script', async ({ script, isWarned }) => {
  using place = temporaryPlace();
  const command = ['-c', script, 'bash', process.execPath, entries.circlet, 'launch', '--recipe=none'];
  await using task = start('bash', command, { cwd: place.path, env: slurmVariables(place, 0, 1) });
  await task.ended;
  expect(/through bash.*exec/.test(task.output), task.output).toBe(isWarned);
});
