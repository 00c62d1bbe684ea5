// How long a run waits for one unreadable photo. The data package tests what each patience does.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ImageDataset } from '@circlet/data';
import { type ImageReads, readsOfFiles } from '@circlet/data/internal';
import { applyOverrides, parseRecipe, presetText } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it, vi } from 'vitest';
import { openVerificationSets } from '../src/evaluate/verification-set.ts';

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
  const pairs = join(folder.path, 'pairs.txt');
  writeFileSync(pairs, 'c0/0.pgm c0/4.pgm 1\nc0/0.pgm c1/1.pgm 0\n'.repeat(10));
  const overrides = { 'validation.verification': [{ source, pairs }] };
  const recipe = { ...applyOverrides(parseRecipe(presetText('omniglot')), overrides), deterministic };
  using setPolicy = vi.spyOn(Object.getPrototypeOf(readsOfFiles(() => [])) as ImageReads, 'setPolicy');
  const patience = () => setPolicy.mock.lastCall?.[0].patience;
  let inSearch: number | undefined;
  const findFaces = (dataset: ImageDataset) => {
    inSearch = patience();
    return Promise.resolve({ dataset, doubtful: [], warnings: [] });
  };
  await openVerificationSets(recipe, 1, findFaces);
  expect([inSearch, patience()]).toEqual(expected);
});
