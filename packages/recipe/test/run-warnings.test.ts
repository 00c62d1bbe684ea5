import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { applyOverrides, paperNames, parseRecipe, presetNames, presetText } from '../src/index.ts';
import { dryRunWarnings, lossWarnings, runLengthWarnings } from '../src/internal.ts';

const faces = parseRecipe(presetText('face-r100'));

it.each([
  [{ 'schedule.warmupSteps': 1000 }, [naming('warm-up', 1000, 260, '--epochs')]],
  [{ 'schedule.warmupEpochs': 2, maxSteps: 15 }, [naming('warm-up', 20, 15, '--steps')]],
  [{ 'freezeBackbone.steps': 260 }, [naming('freezeBackbone.steps')]],
  [{ 'schedule.warmupSteps': 259 }, []],
])('compares %j with 26 epochs of 10 steps', (overrides, expected) => {
  expect(runLengthWarnings(applyOverrides(faces, overrides), 10, true)).toEqual(expected);
});

it("lets an override of the warm-up replace the recipe's, in either unit", () => {
  const inEpochs = applyOverrides(faces, { 'schedule.warmupEpochs': 2 });
  expect(inEpochs.schedule).toMatchObject({ warmupEpochs: 2, warmupSteps: 0 });
  expect(applyOverrides(inEpochs, { 'schedule.warmupSteps': 5 }).schedule).toMatchObject({
    warmupEpochs: 0,
    warmupSteps: 5,
  });
  expect(() => applyOverrides(faces, { 'schedule.warmupEpochs': 2, 'schedule.warmupSteps': 5 })).toThrow('both set');
});

it('warns of a long run that validates on nothing, also without its data', () => {
  const both = (overrides: Parameters<typeof applyOverrides>[1], hasHeldOutImages = false) => {
    const recipe = applyOverrides(faces, overrides);
    return [...runLengthWarnings(recipe, 10_116, hasHeldOutImages), ...dryRunWarnings(recipe)];
  };
  expect(both({})).toEqual([naming(263_016, '--validate-on'), naming(26, '--validate-on')]);
  expect(both({ maxSteps: 1000 })).toEqual([]);
  expect(both({ 'validation.verification': [{ source: 'lfw.bin' }] })).toEqual([]);
  expect(both({ 'data.unseenEvery': 100 }, true)).toEqual([]);
});

it('warns of a swapped scale and margin in any loss, and of nothing in the built-in recipes', () => {
  const builtIn = [...presetNames, ...paperNames()].map((name) => parseRecipe(presetText(name)));
  expect(builtIn.flatMap(lossWarnings)).toEqual([]);
  const losses = [
    { kind: 'class-circle', gamma: 256, margin: 0.25 },
    { kind: 'am-softmax', scale: 0.35, margin: 64 },
  ];
  expect(lossWarnings(applyOverrides(parseRecipe(presetText('face-r34')), { losses }))).toEqual([
    naming('losses.1', 'scale and margin'),
  ]);
});
