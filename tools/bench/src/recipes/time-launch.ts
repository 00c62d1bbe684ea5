import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { applyOverrides, formatRecipe, type Recipe } from '@circlet/recipe';
import { startLineProcess } from '../line-process.ts';
import { COORDINATOR } from '../run-circlet.ts';

export const TASKS = ['training', 'frozen', 'evaluation'] as const;

/** The images per second of each task. A recipe without class weights has no frozen step, and a short evaluation is not timed. */
export type Speeds = Readonly<Record<(typeof TASKS)[number], number | null>>;

/** The first steps of a graph compile it, and trace the graphs for other numbers of workers. */
const STEPS = { cpu: { numWarmUp: 4, numTimed: 5 }, gpu: { numWarmUp: 20, numTimed: 400 } };

export interface Hardware {
  readonly device: keyof typeof STEPS;
  readonly workers: number;
  /** The threads of each CPU worker. */
  readonly threads: number | null;
}

/**
 * Launches a short run with a frozen start, and reads its speeds from its log. They include reading and augmenting the
 * images. The run is stopped when it announces the speed of its closing evaluation.
 */
export async function timeLaunch(
  recipe: Recipe,
  data: string,
  { device, workers, threads }: Hardware,
): Promise<Speeds> {
  const { numWarmUp, numTimed } = STEPS[device];
  const numFrozen = recipe.losses[0]?.kind === 'pair-circle' ? 0 : numWarmUp + numTimed;
  const maxSteps = numFrozen + numWarmUp + numTimed;
  const folder = mkdtempSync(join(tmpdir(), 'circlet-recipes-'));
  const file = join(folder, 'recipe.yaml');
  const length = { maxSteps, epochs: maxSteps, 'freezeBackbone.steps': numFrozen };
  writeFileSync(file, formatRecipe(applyOverrides(recipe, { ...length, 'data.source': data, 'data.unseenEvery': 2 })));
  const flags = {
    recipe: file,
    device,
    workers,
    ...(threads !== null && { threads }),
    'run-dir': join(folder, 'run'),
    'log-format': 'json',
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const run = startLineProcess(recipe.name, process.execPath, [COORDINATOR, 'launch', ...args]);
  const steps: { readonly step: number; readonly seconds: number }[] = [];
  // Steps count from 0, and are logged when they end.
  const speedAfter = (numSteps: number): number => {
    const timed = steps.filter(({ step }) => step >= numSteps - 1 && step < numSteps + numTimed);
    const [first, last] = [timed[0], timed.at(-1)] as [(typeof steps)[number], (typeof steps)[number]];
    return (recipe.batch.global * (last.step - first.step)) / (last.seconds - first.seconds);
  };
  try {
    for (;;) {
      const { event, step, time, text } = await run.next();
      if (event === 'step') steps.push({ step: Number(step), seconds: Date.parse(String(time)) / 1000 });
      const [, evaluation] = /^Embedding .* at ([\d.]+) images\/s/.exec(String(text)) ?? [];
      if (evaluation === undefined && event !== 'report') continue;
      const frozen = numFrozen === 0 ? null : speedAfter(numWarmUp);
      return {
        training: speedAfter(numFrozen + numWarmUp),
        frozen,
        evaluation: evaluation === undefined ? null : Number(evaluation),
      };
    }
  } finally {
    run.kill('SIGINT');
    await run[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  }
}
