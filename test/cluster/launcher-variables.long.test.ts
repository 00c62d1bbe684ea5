import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { untilAllGone } from '../e2e/support/program.ts';
import { beginsWith, endlessRun, expectProven, expectSavedOnStop } from './support/attempts.ts';
import { exitCodes, signalAll, slurmTask } from './support/tasks.ts';

it('trains one run in two tasks, saves when all processes are signalled, and resumes by the same command', async () => {
  using place = temporaryPlace();
  const args = endlessRun(place, 'job');
  await using second = slurmTask(place, 1, 2, args);
  await using first = slurmTask(place, 0, 2, args);
  await first.logged(beginsWith(2));
  await first.logged({ event: 'step' });
  signalAll([second, first], 'SIGTERM');
  expect(await exitCodes([first, second])).toEqual([75, 75]);
  await Promise.all([first, second].map(untilAllGone));
  const steps = expectSavedOnStop(place, 'job', 1) + 2;
  expect(place.files().filter((name) => name.includes('secret'))).toEqual([]);

  await using changed = slurmTask(place, 0, 1, [...args, '--set=optimizer.learningRate=0.5']);
  expect(await changed.ended).toMatchObject({ code: 2, stderr: naming('optimizer.learningRate') });

  await using resumed = slurmTask(place, 0, 1, [...args, `--steps=${steps}`, '--workers=1']);
  expect(await exitCodes([resumed]), resumed.output).toEqual([0]);
  expect(await expectProven(place, 'job', steps)).toEqual([2, 1]);

  const events = place.events('job');
  await using idleFirst = slurmTask(place, 0, 2, [...args, `--steps=${steps}`]);
  await using idleSecond = slurmTask(place, 1, 2, [...args, `--steps=${steps}`]);
  expect(await exitCodes([idleFirst, idleSecond]), idleFirst.output).toEqual([0, 0]);
  await using shorter = slurmTask(place, 0, 1, [...args, `--steps=${steps - 1}`]);
  expect(await shorter.ended).toMatchObject({ code: 2, stderr: naming('--steps') });
  expect(place.events('job')).toEqual(events);
});
