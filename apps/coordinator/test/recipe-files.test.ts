import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, formatRecipe, parseRecipe, parseStoredRecipe, presetText } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { dropPretrainedInput, writePretrainedInput, writeRecipe } from '../src/cluster/job/recipe-files.ts';
import { runDirectoryAt } from '../src/cluster/run-folder/run-directory.ts';

it('describes the input of the saved model in recipe.yaml, whether that is the pretrained or the trained one', async () => {
  await using folder = await temporaryFolder();
  const directory = runDirectoryAt(folder.path, null, () => new Date());
  const trained = applyOverrides(parseRecipe(presetText('market-r18')), {
    'model.inputShape': [64, 32, 3],
    'model.initialWeights': 'weights.pth',
    validation: { keepPretrained: true, pretrainedInput: { inputShape: [96, 96, 3], fit: 'cover' } },
  });
  const stored = () =>
    ['recipe.yaml', 'recipe-as-trained.yaml'].map((name) => {
      const { model, data, epochs } = parseStoredRecipe(readFileSync(join(folder.path, name), 'utf8'));
      return `${model.inputShape[0]} ${data.resize.fit} ${epochs}`;
    });
  writePretrainedInput(directory, formatRecipe({ ...trained, epochs: 30 }));
  expect(stored()).toEqual(['96 cover 30', '64 fill 30']);
  writeRecipe(directory, formatRecipe({ ...trained, epochs: 40 }));
  expect(stored()).toEqual(['96 cover 40', '64 fill 40']);
  dropPretrainedInput(directory);
  expect(stored()).toEqual(['64 fill 40', '64 fill 40']);
});
