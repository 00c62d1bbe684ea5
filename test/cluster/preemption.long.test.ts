import { setTimeout as sleep } from 'node:timers/promises';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { npxNx } from '../e2e/support/nx.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { circlet, untilAllGone, worker } from '../e2e/support/program.ts';
import { coordinatorFlagOf, serve } from '../e2e/support/runs.ts';
import { beginsWith, endlessRun, expectProven, expectSavedOnStop, firstStepOf } from './support/attempts.ts';
import { exitCodes, signalAll, slurmTask, slurmVariables } from './support/tasks.ts';

const ROUNDS = 20;

it(`ends with a checkpoint ${ROUNDS} times out of ${ROUNDS} when every process is signalled`, async () => {
  using place = temporaryPlace();
  const args = endlessRun(place, 'job');
  let steps = 0;
  for (let round = 1; round <= ROUNDS; round++) {
    await using first = slurmTask(place, 0, 2, args);
    await using second = slurmTask(place, 1, 2, args);
    await first.logged(beginsWith(2));
    if (round === 1) {
      await using duplicate = slurmTask(place, 0, 1, args);
      expect(await duplicate.ended).toMatchObject({ code: 1, stderr: naming('--run-dir') });
    }
    // The signal meets the first step and later ones, reaches either task first, and is repeated in every other round.
    await sleep((round % 5) * 150);
    const tasks = round % 4 < 2 ? [first, second] : [second, first];
    signalAll(tasks, 'SIGTERM');
    if (round % 2 === 0) signalAll(tasks, 'SIGTERM');
    expect(await exitCodes(tasks), first.output).toEqual([75, 75]);
    await Promise.all(tasks.map(untilAllGone));
    expect(firstStepOf(place, 'job')).toBe(steps);
    steps = expectSavedOnStop(place, 'job', round);
  }
  // The last attempt runs through Nx.
  const last = [...endlessRun(place, `${place.path}/job`), `--steps=${steps + 2}`];
  await using first = npxNx('coordinator:launch', last, { env: slurmVariables(place, 0, 2) });
  await using second = npxNx('coordinator:launch', last, { env: slurmVariables(place, 1, 2) });
  expect(await exitCodes([first, second]), first.output + second.output).toEqual([0, 0]);
  expect(first.output).toMatch(/through np[mx].*may end without a checkpoint/);
  expect(await expectProven(place, 'job', steps + 2)).toEqual(Array(ROUNDS + 1).fill(2));
});

it('saves when serve and join are signalled at once, survives a wrong data path, and leaves no worker behind a killed join', async () => {
  using place = temporaryPlace();
  const options = { cwd: place.path };
  await using coordinator = serve(place, [
    ...endlessRun(place, 'job'),
    '--workers=3',
    '--security=encrypted',
    '--token-file=token',
  ]);
  const join = ['join', await coordinatorFlagOf(coordinator), '--token-file=token', '--device=cpu', '--threads=1'];
  await using mistaken = circlet([...join, '--data=nowhere'], options);
  expect(await mistaken.ended).toMatchObject({ code: 2, stderr: naming('nowhere') });

  await using killed = circlet([...join, '--workers=2'], options);
  await using signalled = worker(join, { ...options, env: { UV_THREADPOOL_SIZE: undefined } });
  await coordinator.logged(beginsWith(3));
  killed.child.kill('SIGKILL');
  await untilAllGone(killed);
  await coordinator.logged(beginsWith(1));

  signalAll([signalled, coordinator], 'SIGTERM');
  expect(await exitCodes([coordinator, signalled]), coordinator.output).toEqual([0, 0]);
  expectSavedOnStop(place, 'job', 1);
});
