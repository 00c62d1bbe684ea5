import { existsSync, readFileSync, realpathSync, renameSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { expectProven, expectSavedOnStop } from '../cluster/support/attempts.ts';
import { exitCodes, slurmTask } from '../cluster/support/tasks.ts';
import { until } from './support/deadline.ts';
import { writeImageFolder } from './support/images.ts';
import { withLocalSsh } from './support/local-ssh.ts';
import { temporaryPlace } from './support/place.ts';
import { kill, untilAllGone } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { JSON_LOG, launch } from './support/runs.ts';
import { shellIn, statusOf, untilStatus } from './support/status.ts';

it('finds and stops a scheduler’s job by its folder, and the request ends no later job', async () => {
  using place = temporaryPlace();
  const shell = shellIn(place);
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
  const flags = [`--recipe=${recipe}`, '--run-dir=runs/job', '--threads=1', '--skip-embeddings'];
  const stop = (run: string, timeout = 300) => shell(['stop', run, `--timeout=${timeout}`]);
  expect(await stop('runs/job')).toMatchObject({ code: 2, stderr: naming('runs/job') });

  await using alone = slurmTask(place, 0, 2, flags);
  await untilStatus(shell, 'runs/job', 'waiting', ({ detail }) => detail.includes('tasks'));
  expect(await stop('runs/job')).toMatchObject({ code: 0 });
  expect((await alone.ended).code, alone.output).toBe(0);

  await using first = slurmTask(place, 0, 2, [...flags, JSON_LOG]);
  await using second = slurmTask(place, 1, 2, [...flags, JSON_LOG]);
  const training = await untilStatus(shell, 'job', 'training', ({ imagesPerSecond }) => imagesPerSecond !== null);
  expect(training).toMatchObject({
    totalSteps: ENDLESS,
    hosts: [{ name: hostname(), workers: 2 }],
    coordinator: { pid: first.pid },
    checkpoint: null,
    follow: naming('runs/job/coordinator.log'),
    resume: null,
  });
  expect((await shell(['status'])).stdout).toMatch(/^runs\/job +training +\d+ of/m);

  // A suspended job cannot confirm the request, and obeys it when it wakes.
  first.child.kill('SIGSTOP');
  expect(await stop('runs/job', 1)).toMatchObject({ code: 1, stdout: naming('not been confirmed') });
  first.child.kill('SIGCONT');
  expect(await exitCodes([first, second]), first.output).toEqual([0, 0]);
  const steps = expectSavedOnStop(place, 'runs/job', 1);
  expect(await statusOf(shell, 'runs/job')).toMatchObject({
    state: 'stopped',
    step: steps,
    checkpoint: { step: steps },
    resume: naming('--resume=', 'runs/job'),
  });
  const log = readFileSync(join(place.path, 'runs/job/coordinator.log'), 'utf8');
  expect(log).toEqual(naming('waits for the others', 'circlet stop', 'Resume it'));

  const resume = [...flags, '--resume=runs/job', '--workers=1'];
  await using killed = launch(place, resume);
  await untilStatus(shell, 'runs/job', 'training', ({ step }) => step !== null && step > steps + 1);
  killed.processes().forEach(({ pid }) => kill(pid));
  await untilAllGone(killed);
  expect(await statusOf(shell, 'runs/job')).toMatchObject({ state: 'silent', checkpoint: { step: steps } });
  expect(await stop('runs/job')).toMatchObject({ code: 0, stdout: naming('No job is running') });

  await using stopped = launch(place, resume);
  await stopped.logged({ event: 'step' });
  expect(await stop('runs/job')).toMatchObject({ code: 0, stdout: naming('is saved', 'is stopped') });
  // The folder is free as soon as the command returns.
  const last = expectSavedOnStop(place, 'runs/job', 2) + 2;
  await using finishing = launch(place, [...resume, `--steps=${last}`]);
  expect(await exitCodes([stopped, finishing]), finishing.output).toEqual([0, 0]);
  await expectProven(place, 'runs/job', last);

  renameSync(join(place.path, 'runs/job'), join(place.path, 'moved'));
  expect(await statusOf(shell, 'moved')).toMatchObject({
    state: 'finished',
    step: last,
    scores: [{ on: 'held-out', values: { recallAt1: expect.any(Number) as number } }],
    checkpoint: { path: naming('moved') },
  });
}, 900_000);

it('restarts a job on --hosts neither without its checkpoints, nor beside a resume by hand', async () => {
  using place = temporaryPlace();
  const shell = shellIn(place);
  const flags = ['--threads=1', '--skip-embeddings', '--hosts=a', '--rendezvous=127.0.0.1'];
  const overSsh = (more: string) => launch(place, [...flags, '--workers=1', more], { PATH: withLocalSsh(place) });
  const killCoordinator = async (run: string) => kill((await statusOf(shell, run))?.coordinator?.pid as number);
  await using first = overSsh(`--recipe=${place.recipe({ steps: ENDLESS })}`);
  await first.logged({ event: 'checkpoint saved' });
  const run = realpathSync(join(place.path, 'runs/latest'));

  // The launcher sleeps while the host loses the run's disk.
  first.child.kill('SIGSTOP');
  await killCoordinator(run);
  renameSync(run, `${run}-unmounted`);
  first.child.kill('SIGCONT');
  await first.printed(/would begin at step 0/);
  await until(
    'the refused restart to leave no folder',
    () => existsSync(run),
    (exists) => !exists,
  );
  renameSync(`${run}-unmounted`, run);
  await first.logged({ event: 'training started' });
  expect((await first.logged({ event: 'step' }))['step'], first.output).toBeGreaterThan(0);

  first.child.kill('SIGSTOP');
  await killCoordinator(run);
  // A resume that its workers refuse leaves the restart in place.
  const otherData = writeImageFolder(join(place.path, 'other'), { classes: 10, imagesPerClass: 4 });
  await using refused = launch(place, ['--resume=runs/latest', '--workers=1', `--data=${otherData}`]);
  expect(await refused.ended).toMatchObject({ code: 2, stdout: naming('will not restart') });
  expect((await statusOf(shell, run))?.state).not.toBe('stopped');
  await using second = overSsh('--resume=runs/latest');
  await second.logged({ event: 'checkpoint saved' });
  first.child.kill('SIGCONT');
  expect(await first.ended).toMatchObject({ code: 2, stdout: naming('another job has resumed') });
  expect(await statusOf(shell, run)).toMatchObject({ state: 'stopped', detail: naming('resumed') });

  // A stop also cancels a restart that is still to come.
  second.child.kill('SIGSTOP');
  await killCoordinator('runs/latest');
  expect(await shell(['stop', 'runs/latest'])).toMatchObject({ code: 0, stdout: naming('cancelled its restart') });
  second.child.kill('SIGCONT');
  await second.ended;
  expect(second.output).not.toContain('Restarting');
}, 900_000);
