import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, formatRecipe, parseRecipe, presetText } from '@circlet/recipe';
import { runBench } from '../command-line.ts';
import { meanOf, squaredErrorOfMean } from '../convergence/difference.ts';
import { columns } from '../report.ts';
import { launchOnOneCore } from '../run-circlet.ts';
import { copyMarketSubset, copyTuningSubset } from './market-subset.ts';
import { parseOptions, USAGE } from './options.ts';
import type { Overrides } from './studies.ts';

type Scores = Readonly<Record<'recallAt1' | 'map', number>>;

function meanAndStandardError(values: readonly number[]): string {
  return `${meanOf(values).toFixed(3)} ± ${Math.sqrt(squaredErrorOfMean(values)).toFixed(3)}`;
}

await runBench(parseOptions, USAGE, ({ study, variants, data, out, seeds, launchFlags }) => {
  const [tuningImages, reportedImages] = [join(out, 'market-tuning'), join(out, 'market-reported')];
  copyTuningSubset(data, tuningImages, 200, 100);
  // The rate and the pretrained weights of market-r18 were chosen on the first 100 test identities.
  copyMarketSubset(data, reportedImages, 200, 200, 100);

  /** Trains one run, unless an interrupted study has finished it with the same recipe. */
  function train(name: string, images: string, overrides: Overrides): Scores {
    const run = join(out, name);
    const [recipeFile, reportFile] = [`${run}.yaml`, join(run, 'report.json')];
    const changed = applyOverrides(parseRecipe(presetText(study.recipe)), { ...study.shared, ...overrides });
    const recipe = `# ${launchFlags.join(' ')}\n${formatRecipe(changed)}`;
    let minutes = null;
    if (!existsSync(reportFile) || readFileSync(recipeFile, 'utf8') !== recipe) {
      rmSync(run, { recursive: true, force: true });
      writeFileSync(recipeFile, recipe);
      const flags = [`--recipe=${recipeFile}`, `--data=${images}`, `--run-dir=${run}`, ...launchFlags];
      minutes = launchOnOneCore(flags, `${run}.log`);
    }
    const { scores } = JSON.parse(readFileSync(reportFile, 'utf8')) as { readonly scores: Scores };
    console.log(`${name.padEnd(36)}${columns([scores.recallAt1, scores.map, minutes])}`);
    return scores;
  }

  /** Tries each change in turn on the tuning identities, and keeps those that raise the mAP. */
  function tune(name: string, start: Overrides): Overrides {
    const trials = Object.entries(study.trials?.(name) ?? {});
    if (trials.length === 0) return start;
    let best = { overrides: start, map: train(`${name}-untuned`, tuningImages, start).map };
    for (const [trial, change] of trials) {
      const overrides = { ...best.overrides, ...change };
      const { map } = train(`${name}-${trial}`, tuningImages, overrides);
      if (map > best.map) best = { overrides, map };
    }
    console.log(`${name} trains with ${JSON.stringify(best.overrides)}`);
    return best.overrides;
  }

  console.log(`${'run'.padEnd(36)}    rank-1       mAP   CPU min`);
  for (const name of variants) {
    const tuned = tune(name, study.variants[name] as Overrides);
    const runs = seeds.map((seed) => train(`${name}-seed${seed}`, reportedImages, { ...tuned, seed }));
    if (runs.length < 2) continue;
    const summary = (metric: keyof Scores): string => meanAndStandardError(runs.map((scores) => scores[metric]));
    console.log(`${name}, mean ± standard error: rank-1 ${summary('recallAt1')}, mAP ${summary('map')}`);
  }
  return Promise.resolve();
});
