import { join } from 'node:path';
import { writeCheckpoint } from '@circlet/checkpoint';
import { applyOverrides, formatRecipe, parseStoredRecipe, presetText } from '@circlet/recipe';
import { contentOf } from '@circlet/testing/checkpoint-content';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { normalizationOfWeights } from '../../src/operations/pretrained/run-normalization.ts';

it('takes the normalization of a run without a model from its latest checkpoint', async () => {
  await using run = await temporaryFolder();
  const recipe = applyOverrides(parseStoredRecipe(presetText('emoji-quickstart')), { 'data.normalization.mean': [9] });
  await writeCheckpoint(join(run.path, 'checkpoints'), { ...contentOf(1), recipe: formatRecipe(recipe) });
  expect(normalizationOfWeights(run.path)).toMatchObject({ mean: [9] });
});
