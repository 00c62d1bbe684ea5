import { join } from 'node:path';
import type { Place } from './place.ts';
import { kill, type RunningProgram } from './program.ts';
import { ENDLESS } from './recipe.ts';
import { launch, trainsWith, workersOf } from './runs.ts';

export const LINEAR = 'model={ backbone: linear, inputShape: [16, 16, 1], embeddingDimension: 8 }';

/** Starts three workers with 5, 5 and 4 images, which are not replaced. The plugin fails on `badSizes` images. */
export function launchThree(place: Place, badSizes: readonly number[], settings: readonly string[]): RunningProgram {
  const recipe = place.recipe({ steps: ENDLESS, losses: '[{ kind: softmax }]' });
  const all = ['data.sampler=shuffled', 'batch.global=14', 'data.unseenEvery=0', 'precision=fp32', ...settings];
  const flags = [
    '--workers=3',
    '--max-failures=1',
    '--worker-wait=1',
    '--run-dir=run',
    ...all.map((text) => `--set=${text}`),
  ];
  const plugin = `--plugin=${join(import.meta.dirname, 'picky-model.mjs')}`;
  return launch(place, [`--recipe=${recipe}`, plugin, ...flags], { BAD_SIZES: badSizes.join() });
}

/** Kills one worker after another until one trains alone, and returns the losses and fallbacks in their order. */
export async function loseTwo(program: RunningProgram): Promise<string[]> {
  for (const numWorkers of [2, 1]) {
    // By now, the workers have tried to compile ahead.
    for (let count = 0; count < 2; count++) await program.logged({ event: 'checkpoint saved' });
    kill(workersOf(program)[0]!.pid);
    await trainsWith(program, numWorkers);
  }
  return program.log.map(({ event }) => event).filter((event) => /^(worker lost|micro-batches)/.test(event));
}
