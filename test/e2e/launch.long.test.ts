import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { worker } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { coordinatorFlagOf, launch, recallsOf, reportOf, serve, succeeded } from './support/runs.ts';

const json = (path: string): Record<string, unknown> =>
  JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>;

describe('circlet launch', () => {
  it('prints one JSON object per line when asked to, the report last', async () => {
    using place = temporaryPlace();
    await using program = launch(place, [`--recipe=${place.recipe({ steps: 3 })}`, '--workers=1']);
    const lines = (await succeeded(program))
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as { event: string; step?: number });
    expect(lines.filter(({ event }) => event === 'step').map(({ step }) => step)).toEqual([0, 1, 2]);
    expect(lines.at(-1)).toMatchObject({ event: 'report', complete: true, steps: 3, workers: 1 });
  });

  it('ends early when validation gets no better, and goes back to the best weights', async () => {
    using place = temporaryPlace();
    const more =
      'validation: { everySteps: 2, classEvery: 2, by: image, earlyStop: { patience: 2 } }\nmovingAverage: { decay: 0.9 }';
    const recipe = place.recipe({ steps: 200, checkpointEvery: 200, more });
    await using program = launch(place, [`--recipe=${recipe}`, '--workers=2', '--run-dir=mine', '--seed=3']);
    await succeeded(program);

    const validations = recallsOf(place, 'mine', 'validation');
    const best = validations.indexOf(Math.max(...validations));
    expect(validations.length, 'two validations after the best one').toBe(best + 1 + 2);
    const report = json(join(place.path, 'mine/report.json'));
    // Another CPU's rounding may give the last step the best score too, and the last step wins a tie.
    const modelStep = 2 * (validations.at(-1) === validations[best] ? validations.length : best + 1);
    expect(report).toMatchObject({ complete: true, steps: validations.length * 2, modelStep });
    expect(recallsOf(place, 'mine'), 'the test images are scored once').toHaveLength(1);
    const checkpoint = `mine/checkpoints/step-${String(2 * (best + 1)).padStart(6, '0')}`;
    expect(existsSync(join(place.path, checkpoint))).toBe(true);
    expect(existsSync(join(place.path, 'runs'))).toBe(false);
  });

  it('waits for workers that join by hand, and stops when a required one leaves', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: ENDLESS });
    await using coordinator = serve(place, ['--workers=2', '--min-workers=2', `--recipe=${recipe}`]);
    const joining = ['join', await coordinatorFlagOf(coordinator), '--threads=1'];
    await using first = worker(joining, { cwd: place.path });
    await using second = worker(joining, { cwd: place.path });
    await coordinator.logged({ event: 'checkpoint saved' });
    second.child.kill('SIGTERM');
    expect((await coordinator.ended).code).toBe(0);
    expect((await first.ended).code).toBe(0);
    expect((await second.ended).code).toBe(0);
    await coordinator.logged({ event: 'worker asked to leave' });
    expect(reportOf(coordinator)).toMatchObject({ complete: false });
  });
});
