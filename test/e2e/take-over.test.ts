import { expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { circlet, kill, type LiveProcess } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { JSON_LOG, launch, workersOf } from './support/runs.ts';

it.runIf(process.platform === 'linux')('take-over names the run that waits for it, and no other', async () => {
  using place = temporaryPlace();
  const errorOf = async (...args: string[]): Promise<string> => {
    await using program = circlet(['take-over', ...args], { cwd: place.path });
    const { code, stderr } = await program.ended;
    expect(code).toBe(2);
    return stderr;
  };
  const recipe = `--recipe=${place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS })}`;
  await using first = launch(place, [recipe, '--workers=1', '--run-dir=runs/orphan', '--coordinator-wait=600']);
  await first.logged({ event: 'step' });
  const worker = workersOf(first)[0] as LiveProcess;
  expect(await errorOf()).not.toContain('orphan');

  kill(first.pid);
  await first.ended;
  for (const args of [[], ['runs/latest'], ['misspelt']]) {
    expect(await errorOf(...args)).toMatch(/take-over runs\/orphan$/m);
  }

  await using second = circlet(['take-over', 'runs/orphan', JSON_LOG], { cwd: place.path });
  await second.logged({ event: 'step' });
  kill(second.pid);
  kill(worker.pid);
  await second.ended;
  await expect.poll(errorOf, { timeout: 60_000 }).not.toContain('orphan');
});
