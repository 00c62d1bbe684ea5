import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseWrittenRecipe } from '@circlet/recipe';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { writeImageFolder } from '../e2e/support/images.ts';
import { writeModel } from '../e2e/support/model.ts';
import { type Place, temporaryPlace } from '../e2e/support/place.ts';
import { circlet } from '../e2e/support/program.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { expectProven, expectSavedOnStop, firstStepOf, trainsAgain } from './support/attempts.ts';
import { twoNodes } from './support/nodes.ts';
import { startSlurm, whyNoSlurm } from './support/slurm.ts';
import { exitCodes, slurmVariables } from './support/tasks.ts';

/** A small random network stands in for the pretrained one. */
async function trainOn(place: Place): Promise<string[]> {
  writeImageFolder(join(place.path, 'photos'), { classes: 24, imagesPerClass: 8 });
  await writeModel(join(place.path, 'start'), place.recipe({ steps: 1 }), 3);
  return ['train', 'photos', '--pretrained=start', '--skip-embeddings', '--log-format=json'];
}

it('chooses one recipe for all nodes of a Slurm job, and keeps it through a requeue and on fewer nodes', async ({
  skip,
}) => {
  skip(whyNoSlurm() !== '', whyNoSlurm());
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  using slurm = await startSlurm(place, nodes);
  // With a budget, the recipe depends on a trial's timing, so a second choice would differ.
  const args = [...(await trainOn(place)), '--device=cpu', '--run-dir=runs/job', '--mode=quick', '--minutes=10'];
  const folder = 'disk-0/job';
  const recipe = (): string => readFileSync(join(place.path, folder, 'recipe.yaml'), 'utf8');

  const job = await slurm.submit([], [...args, `--steps=${ENDLESS}`]);
  expect(await trainsAgain(place, folder, 1)).toMatchObject({ workers: 2 });
  const chosen = recipe();
  await slurm.run('scontrol', 'requeue', job);
  await slurm.untilQueue('PENDING');
  const savedStep = expectSavedOnStop(place, folder, 1);
  await slurm.restart(job);
  await trainsAgain(place, folder, 2);
  await slurm.run('scancel', job);
  await slurm.untilQueue('');
  expect([recipe(), firstStepOf(place, folder)]).toEqual([chosen, savedStep]);

  const steps = expectSavedOnStop(place, folder, 2) + 2;
  const onOneNode = (...more: string[]) => slurm.start(['srun', '-w', 'hosta', 'circlet', ...args, ...more]).ended;
  expect(await onOneNode('--mode=probe')).toMatchObject({ code: 2, stderr: naming('--mode=quick', '--mode=probe') });
  expect(await onOneNode(`--steps=${steps}`)).toMatchObject({ code: 0 });
  expect(await onOneNode(`--steps=${steps}`)).toMatchObject({ code: 0 });
  expect(await expectProven(place, folder, steps)).toEqual([2, 2, 1]);
});

it('trains a probe in one task, and tells the others that they are idle', async () => {
  using place = temporaryPlace();
  const args = [...(await trainOn(place)), '--device=cpu', '--run-dir=job', '--steps=2'];
  await using first = circlet(args, { cwd: place.path, env: slurmVariables(place, 0, 2) });
  await using second = circlet(args, { cwd: place.path, env: slurmVariables(place, 1, 2) });
  expect(await exitCodes([first, second]), first.output + second.output).toEqual([0, 0]);
  expect(second.log).toMatchObject([{ event: 'warning', text: naming('idle') }]);
  expect(await expectProven(place, 'job', 2)).toEqual([1]);
});

it('writes a recipe for the GPUs of other nodes', async () => {
  using place = temporaryPlace();
  const args = [...(await trainOn(place)), '--mode=fine-tune', '--check'];
  writeImageFolder(join(place.path, 'photos'), { classes: 128, imagesPerClass: 4 });
  await using program = circlet([...args, '--device=gpu', '--workers=4'], {
    cwd: place.path,
    env: { CUDA_VISIBLE_DEVICES: '' },
  });
  const { stdout, stderr } = await program.ended;
  expect(parseWrittenRecipe(stdout), stderr).toMatchObject({ precision: 'auto', batch: { global: 4 * 64 } });
});
