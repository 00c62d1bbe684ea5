import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { applyOverrides, formatRecipe, type Recipe } from '@circlet/recipe';
import { startLineProcess } from '../line-process.ts';
import { COORDINATOR } from '../run-circlet.ts';

export const TASKS = ['training', 'frozen', 'evaluation'] as const;

/** The images per second of each task. A recipe without class weights has no frozen step. */
export type Speeds = Readonly<Record<(typeof TASKS)[number], number | null>>;

/** The first steps of a graph compile it, and trace the graphs for other numbers of workers. */
const WARM_UP_STEPS = 4;
const TIMED_STEPS = 5;

/**
 * Launches a short run with a frozen start, and reads its speeds from its log. They include reading and augmenting the
 * images. The run is stopped when it announces the speed of its closing evaluation.
 */
export async function timeLaunch(recipe: Recipe, workers: number, threads: number): Promise<Speeds> {
  const numFrozen = recipe.losses[0]?.kind === 'pair-circle' ? 0 : WARM_UP_STEPS + TIMED_STEPS;
  const maxSteps = numFrozen + WARM_UP_STEPS + TIMED_STEPS;
  const folder = mkdtempSync(join(tmpdir(), 'circlet-recipes-'));
  const file = join(folder, 'recipe.yaml');
  writeFileSync(file, formatRecipe(applyOverrides(recipe, { maxSteps, 'freezeBackbone.steps': numFrozen })));
  const flags = { recipe: file, workers, threads, 'run-dir': join(folder, 'run'), 'log-format': 'json' };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const run = startLineProcess(recipe.name, process.execPath, [COORDINATOR, 'launch', ...args]);
  const steps: { readonly step: number; readonly seconds: number }[] = [];
  // Steps count from 0, and are logged when they end.
  const speedAfter = (numSteps: number): number => {
    const timed = steps.filter(({ step }) => step >= numSteps - 1 && step < numSteps + TIMED_STEPS);
    const [first, last] = [timed[0], timed.at(-1)] as [(typeof steps)[number], (typeof steps)[number]];
    return (recipe.batch.global * (last.step - first.step)) / (last.seconds - first.seconds);
  };
  try {
    for (;;) {
      const { event, step, time, text } = await run.next();
      if (event === 'step') steps.push({ step: Number(step), seconds: Date.parse(String(time)) / 1000 });
      if (event === 'report') throw new Error('The evaluation was too short to time. Pass data with more test images.');
      const [, evaluation] = /^Embedding .* at ([\d.]+) images\/s/.exec(String(text)) ?? [];
      if (evaluation === undefined) continue;
      const frozen = numFrozen === 0 ? null : speedAfter(WARM_UP_STEPS);
      return { training: speedAfter(numFrozen + WARM_UP_STEPS), frozen, evaluation: Number(evaluation) };
    }
  } finally {
    run.kill('SIGINT');
    await run[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  }
}
