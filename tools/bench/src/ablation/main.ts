import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readSafetensors, writeSafetensors } from '@circlet/checkpoint';
import { applyOverrides, formatRecipe, type Recipe } from '@circlet/recipe';
import { runBench } from '../command-line.ts';
import { meanOf, squaredErrorOfMean } from '../convergence/difference.ts';
import { columns } from '../report.ts';
import { launchOnOneCore, runCirclet } from '../run-circlet.ts';
import { copyGrocerySubset } from './grocery-subset.ts';
import { copyMarketSubset, copyTuningSubset } from './market-subset.ts';
import { parseOptions, USAGE } from './options.ts';
import { controlOf, type Overrides, type Variant } from './study.ts';

type Scores = Readonly<Record<'recallAt1' | 'map', number>>;

const EMBEDDING_LAYERS = /^(fc|bottleneck)\./;

function meanAndStandardError(values: readonly number[]): string {
  return `${meanOf(values).toFixed(3)} ± ${Math.sqrt(squaredErrorOfMean(values)).toFixed(3)}`;
}

await runBench(parseOptions, USAGE, async ({ study, variants, data, groceries, isTuning, out, seeds, pretrained }) => {
  const { numIdentities } = study;
  const folderFor = (use: string): string => join(out, `market-${numIdentities}-${use}`);
  const tuningImages = folderFor('tuning');
  copyTuningSubset(data, tuningImages, numIdentities, 100);
  // The rate and the pretrained weights of market-r18 were chosen on the first 100 test identities.
  copyMarketSubset(data, folderFor('reported'), numIdentities, 200, 100);
  const use = isTuning ? 'tuning' : 'reported';

  /** Trains one run, unless an interrupted study has finished it with the same recipe. */
  function train(name: string, images: string, recipe: Recipe, weights?: string): Scores {
    const run = join(out, name);
    const [recipeFile, reportFile] = [`${run}.yaml`, join(run, 'report.json')];
    const flags = weights === undefined ? [] : [`--pretrained=${weights}`];
    const text = `# ${flags.join(' ')}\n${formatRecipe(recipe)}`;
    let minutes = null;
    if (!existsSync(reportFile) || readFileSync(recipeFile, 'utf8') !== text) {
      rmSync(run, { recursive: true, force: true });
      writeFileSync(recipeFile, text);
      minutes = launchOnOneCore(
        [`--recipe=${recipeFile}`, `--data=${images}`, `--run-dir=${run}`, ...flags],
        `${run}.log`,
      );
    }
    const { scores } = JSON.parse(readFileSync(reportFile, 'utf8')) as { readonly scores: Scores };
    console.log(`${name.padEnd(36)}${columns([scores.recallAt1, scores.map, minutes])}`);
    return scores;
  }

  /** Trains on identities that no other run uses, and returns a file that is laid out like ImageNet's weights. */
  async function pretrain(recipe: Recipe): Promise<string> {
    const [images, run] = [folderFor('pretraining'), join(out, recipe.name)];
    const [exported, weights] = [join(run, 'exported.safetensors'), join(run, 'trunk.safetensors')];
    copyTuningSubset(data, images, 300, 20, numIdentities + 100);
    train(recipe.name, images, recipe);
    if (existsSync(weights)) return weights;
    runCirclet(['export', `--model=${run}`, '--format=safetensors', `--out=${exported}`], `${exported}.log`);
    const { tensors } = await readSafetensors(exported, undefined, (name) => !EMBEDDING_LAYERS.test(name));
    await writeSafetensors(weights, tensors);
    return weights;
  }

  /** Tries each change in turn on the tuning identities, and keeps those that raise the mAP. */
  function tune(name: string, recipe: Recipe, weights: string | undefined): Recipe {
    const trials = Object.entries(study.trials?.(name) ?? {});
    if (trials.length === 0) return recipe;
    let best = { overrides: {} as Overrides, map: train(`${name}-untuned`, tuningImages, recipe, weights).map };
    for (const [trial, change] of trials) {
      const overrides = { ...best.overrides, ...change };
      const { map } = train(`${name}-${trial}`, tuningImages, applyOverrides(recipe, overrides), weights);
      if (map > best.map) best = { overrides, map };
    }
    console.log(`${name} keeps the changes ${JSON.stringify(best.overrides)}`);
    return applyOverrides(recipe, best.overrides);
  }

  console.log(`${'run'.padEnd(36)}    rank-1       mAP   CPU min`);
  for (const name of variants) {
    const { recipe, pretraining, usesGroceries = false } = study.variants[name] as Variant;
    const images = usesGroceries ? join(out, `grocery-${use}`) : folderFor(use);
    if (usesGroceries) await copyGrocerySubset(groceries as string, images, isTuning);
    const weights = pretraining === undefined ? pretrained : await pretrain(pretraining);
    const tuned = tune(name, recipe, weights);
    const seeded = seeds.map((seed) => applyOverrides(tuned, { seed }));
    const prefix = isTuning ? `${name}-tuning` : name;
    if (study.hasControls === true) train(`${prefix}-control`, images, controlOf(seeded[0] as Recipe), weights);
    const runs = seeded.map((each) => train(`${prefix}-seed${each.seed}`, images, each, weights));
    if (runs.length < 2) continue;
    const summary = (metric: keyof Scores): string => meanAndStandardError(runs.map((scores) => scores[metric]));
    console.log(`${name}, mean ± standard error: rank-1 ${summary('recallAt1')}, mAP ${summary('map')}`);
  }
});
