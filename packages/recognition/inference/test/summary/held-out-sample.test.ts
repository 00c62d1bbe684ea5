import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openDataset } from '@circlet/data';
import { applyOverrides, parseRecipe, presetText } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import type { FoundModel } from '../../src/open-model.ts';
import { sampleHeldOut } from '../../src/summary/held-out-sample.ts';

it.each([
  ['validation', false],
  ['test', true],
])('plots the %s split, which the run reports with bestCheckpoint: %s', async (part, bestCheckpoint) => {
  await using folder = await temporaryFolder();
  for (let at = 0; at < 12; at++) {
    const ofClass = join(folder.path, ['train', 'val', 'test'][at >> 2]!, `c${at >> 1}`);
    mkdirSync(ofClass, { recursive: true });
    writeFileSync(join(ofClass, `${at}.pgm`), `P5\n1 1\n255\n${String.fromCharCode(65 + at)}`);
  }
  const recipe = applyOverrides(parseRecipe(presetText('omniglot')), { validation: { everySteps: 1, bestCheckpoint } });
  const model = { path: join(folder.path, 'model.safetensors'), recipe } as FoundModel;
  const sample = await sampleHeldOut(await openDataset(folder.path), model, /* isAfterRun */ true);
  expect(sample?.dataset.items.at(0)?.part).toBe(part);
});
