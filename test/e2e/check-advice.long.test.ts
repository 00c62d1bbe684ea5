import { naming } from '@circlet/testing/matchers';
import { afterAll, expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { circlet } from './support/program.ts';

const place = temporaryPlace();
afterAll(() => place[Symbol.dispose]());

// The recipe has a batch of 512 images and a learning rate of 0.1.
it.each([
  ['--workers=32', naming(16, '--workers=8', '--batch-size=4096', '--lr=0.4 --set=schedule.warmupEpochs=2')],
  ['--workers=16 --batch-size=2048 --lr=0.2 --set=schedule.warmupEpochs=2', ''],
  ['--workers=8 --device=gpu', ''],
  ['--workers=32 --device=cpu', ''],
  ['--workers=1 --batch-size=8', naming(512, '--lr=0.0016')],
  ['--workers=2 --device=gpu --batch-size=64', naming('--lr=0.013', '--workers=1', '--batch-size=128 --lr=0.025')],
])('--check advises on the batch and the learning rate for face-r100 with %s', async (flags, stderr) => {
  // Without held-out classes, it would also warn that the run validates on nothing.
  const data = [`--data=${place.data}`, '--set=data.unseenEvery=2'];
  const args = ['launch', '--check', '--recipe=face-r100', ...data, ...flags.split(' ')];
  await using program = circlet(args, { cwd: place.path });
  const ended = await program.ended;
  const advice = ended.stderr.replace(/^The (?:number of steps|run has) .*\n(?: .*\n)*/m, '');
  expect({ ...ended, stderr: advice }).toMatchObject({ code: 0, stderr, stdout: naming('name: face-r100') });
});
