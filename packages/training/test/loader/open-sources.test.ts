// How long a run waits for one unreadable photo. The data package tests what each patience does.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ImageDataset } from '@circlet/data';
import { type ImageReads, readsOfFiles } from '@circlet/data/internal';
import { applyOverrides, parseRecipe, presetText } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { naming } from '@circlet/testing/matchers';
import { expect, it, vi } from 'vitest';
import { openSources } from '../../src/loader/open-sources.ts';

it.each([
  [false, [60, 5]],
  [true, [Infinity, Infinity]],
])('with deterministic=%s, waits %o s in and after the search for faces', async (deterministic, expected) => {
  await using folder = await temporaryFolder();
  const source = join(folder.path, 'photos');
  for (let at = 0; at < 16; at++) {
    mkdirSync(join(source, `c${at % 4}`), { recursive: true });
    writeFileSync(join(source, `c${at % 4}/${at}.pgm`), `P5\n1 1\n255\n${String.fromCharCode(65 + at)}`);
  }
  const overrides = { 'data.unseenEvery': 0, 'batch.global': 4 };
  const recipe = { ...applyOverrides(parseRecipe(presetText('face-small')), overrides), deterministic };
  using setPolicy = vi.spyOn(Object.getPrototypeOf(readsOfFiles(() => [])) as ImageReads, 'setPolicy');
  const patience = () => setPolicy.mock.lastCall?.[0].patience;
  let inSearch: number | undefined;
  const findFaces = (dataset: ImageDataset) => {
    inSearch = patience();
    return Promise.resolve({ dataset, doubtful: [], warnings: [] });
  };
  await openSources(recipe, source, 1, vi.fn(), findFaces);
  expect([inSearch, patience()]).toEqual(expected);
  expect(setPolicy.mock.calls[0]?.[0]).toMatchObject({
    limit: recipe.data.maxBroken,
    limitFlag: naming('data.maxBroken'),
    afterDeletion: naming('--pretrained'),
  });
});
