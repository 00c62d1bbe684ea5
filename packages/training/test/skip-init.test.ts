import { tensorflowEngine } from '@circlet/tensorflow';
import { expect, it } from 'vitest';
import { createTrainer } from '../src/index.ts';
import { testRuntime } from './support/cluster.ts';
import { tinyNetwork } from './support/tiny-network.ts';
import { LOSSES, tinyRecipe } from './support/tiny-recipe.ts';

it('draws no weights with skipInit, and the usual ones when it starts over', async () => {
  const [engine, recipe] = [tensorflowEngine(testRuntime()), tinyRecipe({ losses: [LOSSES['class-circle']] })];
  const sizes = { numClasses: 4, numMicroBatches: 1, totalSteps: 10, stepsPerEpoch: 5 };
  const options = { engine, recipe, group: null, network: tinyNetwork(), ...sizes };
  await using usual = createTrainer(options);
  await using blank = createTrainer({ ...options, skipInit: true });
  expect(new Set((await blank.snapshot()).tensors.get('head.weight')?.values)).toEqual(new Set([0]));
  blank.startOver();
  expect(await blank.weightsHash()).toBe(await usual.weightsHash());
});
