// The coordinator stores the settings that it gives every worker, so they can be read without starting one.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { CIRCLET_VERSION } from '@circlet/common';
import { parseStoredRecipe } from '@circlet/recipe';
import { locateRuntime } from '@circlet/tensorflow';
import { expect, it } from 'vitest';
import { readState } from '../../apps/coordinator/src/cluster/failover/state-file.ts';
import { until } from './support/deadline.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet, worker } from './support/program.ts';
import { coordinatorFlagOf, JSON_LOG, serve } from './support/runs.ts';

const KEYS = {
  optimizer: { nesterov: true, clipNorm: 3, weightDecay: 0.01, rateFactors: [{ layer: 'fc', factor: 2 }] },
  model: { dropout: 0.25, zeroInitResidual: true },
  data: { augmentation: { flip: 0.5, colorJitter: { hue: 0.1 } } },
  movingAverage: { decay: 0.9, warmup: true, buffers: true },
  checkpoints: { keep: 7, keepEveryEpochs: 2 },
};
const SET = Object.entries(KEYS).flatMap(([section, keys]) =>
  Object.entries(keys).map(([key, value]) => `--set=${section}.${key}=${JSON.stringify(value)}`),
);

it.each([
  {
    flags: [],
    expected: { numMicroBatches: 3, maxWorkers: 4, shares: { globalBatch: 64, plannedWorkers: 3, tooLarge: 0 } },
    plans: [
      [3, false],
      [3, true],
      [6, true],
    ],
  },
  {
    flags: ['--set=batch.microBatchSize=8', '--set=model.recompute=[]'],
    expected: { numMicroBatches: 8, maxWorkers: 8 },
    plans: [[8, false]],
  },
])('with $flags, the workers get the recipe and the division of the batch', async ({ flags, expected, plans }) => {
  using place = temporaryPlace();
  const common = [`--recipe=${place.recipe({ steps: 1 })}`, '--workers=3', '--batch-size=64', '--precision=auto'];
  await using program = serve(place, [...common, '--run-dir=run', ...SET, ...flags]);
  await coordinatorFlagOf(program);
  const folder = join(place.path, 'run');
  await until(
    'the state',
    () => readdirSync(folder),
    (names) => names.some((name) => name.endsWith('.state')),
  );
  const { numMicroBatches, maxWorkers, shares, memoryPlans, recipe, autoRecipes } = readState(folder, CIRCLET_VERSION)
    .state.membership.settings;
  expect({ numMicroBatches, maxWorkers, shares }).toEqual(expected);
  expect(memoryPlans).toEqual(plans.map(([numMicroBatches, checkpointing]) => ({ numMicroBatches, checkpointing })));
  expect(parseStoredRecipe(recipe)).toMatchObject(KEYS);
  expect(parseStoredRecipe(autoRecipes!.bf16)).toMatchObject({ ...KEYS, precision: 'bf16' });
});

it('admits its owner’s worker on loopback without a flag, even if the home folder cannot be written', async () => {
  using place = temporaryPlace();
  const recipe = place.recipe({ steps: 1 });
  const { directory } = locateRuntime(undefined, { forCpu: true });
  const options = { cwd: place.path, env: { HOME: recipe, TMPDIR: place.path, CIRCLET_TENSORFLOW_DIR: directory } };
  const flags = ['--bind=tcp://127.0.0.1:*', `--recipe=${recipe}`, '--workers=2', JSON_LOG];
  await using program = circlet(['serve', ...flags], options);
  await using joining = worker(['join', await coordinatorFlagOf(program), '--device=cpu', '--threads=1'], options);
  const joined = await Promise.race([program.logged({ event: 'worker joined' }), joining.ended]);
  expect(joined).toMatchObject({ event: 'worker joined' });
});
