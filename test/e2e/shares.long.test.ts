// Real workers and loaders take each feature through unequal micro-batches, several to a worker.
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { temporaryPlace } from './support/place.ts';
import { launch, succeeded } from './support/runs.ts';
import { launchThree, LINEAR, loseTwo } from './support/shares.ts';

const PAIRS = '{ kind: pair-circle, gamma: 16, margin: 0.25, memory: { size: 28, warmupSteps: 0 } }';

it.each([
  [
    'a teacher, a sharded head and a cross-batch memory',
    [LINEAR, 'teacher.model=teacher', 'head.sharded=true', `losses=[{ kind: softmax }, ${PAIRS}]`],
  ],
  [
    'SyncBatchNorm, a frozen start and PowerSGD',
    [
      'losses=[{ kind: picky }]',
      'model.batchNorm=synchronised',
      'freezeBackbone.steps=3',
      'collective.powerSGD={ rank: 1, startStep: 5 }',
    ],
  ],
  [
    'cached features',
    [
      'losses=[{ kind: picky }]',
      'model={ backbone: resnet18, width: 0.125, inputShape: [16, 16, 1], embeddingDimension: 8, linearProbe: true }',

      'data.augmentation.cropPadding=0',
      'batch.keepActivations=true',
    ],
  ],
])('trains every image once on the planned micro-batches, with %s', async (_what, settings) => {
  using place = temporaryPlace();
  if (settings.includes('teacher.model=teacher')) {
    await using teacher = launch(place, [`--recipe=${place.recipe({ steps: 1 })}`, '--workers=1', '--run-dir=teacher']);
    await succeeded(teacher);
  }
  await using program = launchThree(place, [7, 14], settings);
  expect(await loseTwo(program)).toEqual(['worker lost', 'micro-batches fixed', 'worker lost']);
  program.child.kill('SIGTERM');
  expect(await program.ended).toMatchObject({ code: 0 });
  expect((await auditOf(place, 'run')).kinds).toEqual(['unfinished']);
});

it('fails at the start if the model fails on the planned micro-batches', async () => {
  using place = temporaryPlace();
  await using program = launchThree(place, [5], [LINEAR]);
  expect(await program.ended).toMatchObject({ code: 2 });
  expect(program.output).toEqual(naming('cannot take 5 images'));
});
