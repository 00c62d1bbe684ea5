import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { temporaryPlace } from '../support/place.ts';
import { workspace } from '../support/program.ts';
import { launch, succeeded } from '../support/runs.ts';

const python = (args: readonly string[], env: NodeJS.ProcessEnv = {}) =>
  promisify(execFile)(process.env['PYTHON'] ?? 'python3', args, { env: { ...process.env, ...env } });

it("writes curves that TensorBoard's reader takes, whole across a resume from an earlier checkpoint", async () => {
  using place = temporaryPlace();
  const packages = join(place.path, 'python');
  // The reader needs none of the packages of TensorBoard's web server.
  const wanted = ['tensorboard==2.22.0', 'protobuf', 'numpy', 'absl-py', 'packaging'];
  await python(['-m', 'pip', 'install', '--quiet', '--no-deps', '--no-compile', `--target=${packages}`, ...wanted]);
  const recipe = place.recipe({ steps: 8, checkpointEvery: 4, more: 'validation: { everySteps: 2 }' });
  await using first = launch(place, [`--recipe=${recipe}`, '--workers=1', '--run-dir=first']);
  await succeeded(first);
  await using second = launch(place, ['--resume=first/checkpoints/step-000004', '--workers=1', '--run-dir=second']);
  await succeeded(second);

  const report = JSON.parse(readFileSync(join(place.path, 'second/report.json'), 'utf8')) as {
    loss: number;
    scores: { mapAtR: number };
    threshold: { value: number };
  };
  for (const mode of ['purge', 'keep']) {
    const reader = join(workspace, 'test/e2e/support/read-tensorboard.py');
    const { stdout } = await python([reader, join(place.path, 'second/tensorboard'), mode], { PYTHONPATH: packages });
    const curves = JSON.parse(stdout) as Record<string, [step: number, value: number][]>;
    const stepsOf = (tag: string): number[] | undefined => curves[tag]?.map(([step]) => step);
    for (const name of ['loss', 'learning_rate', 'gradient_norm']) {
      expect(stepsOf(`train/${name}`)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    }
    // A step that compiles has no speed.
    expect(stepsOf('train/images_per_second')?.[0]).toBeGreaterThan(1);
    expect(stepsOf('validation/recallAt1')?.filter((step) => step < 8)).toEqual([2, 4, 6]);
    expect(curves['train/loss']?.at(-1)).toEqual([8, Math.fround(report.loss)]);
    const hyperparameters = { 'losses.0.gamma': 80, 'losses.0.kind': 'pair-circle', 'head.sharded': false };
    expect(curves['hparams']).toMatchObject(hyperparameters);
    expect(curves['final/mapAtR']).toEqual([[8, Math.fround(report.scores.mapAtR)]]);
    expect(curves['final/threshold']).toEqual([[8, Math.fround(report.threshold.value)]]);
  }
});
