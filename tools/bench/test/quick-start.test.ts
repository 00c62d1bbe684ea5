import { readFileSync } from 'node:fs';
import { applyOverrides, parseRecipe, presetText } from '@circlet/recipe';
import { expect, it } from 'vitest';

it("the convergence benchmark trains the quick start's recipe", () => {
  const copy = parseRecipe(readFileSync(new URL('../src/convergence/quick-start.yaml', import.meta.url), 'utf8'));
  const shipped = parseRecipe(presetText('emoji-quickstart'));
  const [stepsPerEpoch, numWorkers] = [31, 2];
  const spelledOut = applyOverrides(shipped, {
    description: copy.description,
    precision: 'fp32',
    'data.augmentation.cropFill': 255,
    'batch.shardSize': shipped.batch.global / numWorkers,
    'batch.spreadClasses': shipped.batch.spreadClasses ?? true,
    'schedule.warmupEpochs': 0,
    'schedule.warmupSteps': stepsPerEpoch * shipped.schedule.warmupEpochs,
    'validation.everyEpochs': copy.validation.everyEpochs,
    'validation.everySteps': stepsPerEpoch * shipped.validation.everyEpochs!,
  });
  expect(copy).toEqual(spelledOut);
});
