// How long a run waits for one unreadable photo. The data package tests what each patience does.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeSafetensors } from '@circlet/checkpoint';
import type { ImageDataset } from '@circlet/data';
import { type ImageReads, readsOfFiles } from '@circlet/data/internal';
import { applyOverrides, formatRecipe, parseRecipe, presetText } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { readPolicyOf } from '@circlet/testing/read-policy';
import { expect, it, vi } from 'vitest';
import { embedImages } from '../src/embed/embed.ts';
import { evaluateModel } from '../src/evaluate/evaluate.ts';
import { openEvaluationData } from '../src/evaluate/evaluation-data.ts';
import { search } from '../src/search/search.ts';
import { summarise } from '../src/summary/summarise.ts';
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
  const searchAgain = () => Promise.reject(new Error('searched again'));
  const findFaces = (dataset: ImageDataset) => {
    inSearch = patience();
    return Promise.resolve({ dataset, doubtful: [], warnings: [], searchAgain });
  };
  const [set] = await openVerificationSets(recipe, 1, findFaces);
  expect([inSearch, patience()]).toEqual(expected);
  expect(setPolicy.mock.calls[0]?.[0].limitFlag).toContain('data.maxBroken');
  await expect(set?.embed({} as never, set.items, {})).rejects.toThrow('searched again');
});

it('gives each command the patience and the limit that the manual lists', async () => {
  await using folder = await temporaryFolder();
  const [source, model] = [join(folder.path, 'photos'), folder.path];
  mkdirSync(join(source, 'a'), { recursive: true });
  writeFileSync(join(source, 'a/1.pgm'), 'P5\n1 1\n255\nA');
  const recipe = applyOverrides(parseRecipe(presetText('omniglot')), {
    'data.source': source,
    'data.kind': 'auto',
    'data.maxBroken': 7,
  });
  writeFileSync(join(model, 'recipe.yaml'), formatRecipe(recipe));
  await writeSafetensors(join(model, 'model.safetensors'), new Map());
  const output = { print: vi.fn() } as never;
  const evaluate = (flags: object) => () => evaluateModel({ model, labels: {}, print: vi.fn(), ...flags } as never);
  const embed = () => embedImages({ model, images: source, output: join(model, 'a.npy') } as never, output);
  expect.soft(await readPolicyOf(evaluate({}))).toEqual({ patience: 60, limit: 7, limitFlag: null });
  expect.soft(await readPolicyOf(evaluate({ saveThreshold: true }))).toMatchObject({ patience: Infinity });
  const ofPairs = () => openEvaluationData(source, recipe, { labels: {}, pairs: 'pairs.txt' });
  expect.soft(await readPolicyOf(ofPairs)).toMatchObject({ patience: Infinity });
  expect.soft(await readPolicyOf(embed, 'limit')).toEqual({ limit: 7, limitFlag: '--max-broken=N' });
  const searching = () => search({ model, query: source, index: source, k: '1' } as never, output);
  expect.soft(await readPolicyOf(searching)).toEqual({ patience: 5, limitFlag: null });
  for (const [isAfterRun, patience] of [
    [true, 1],
    [false, 60],
  ] as const) {
    const summarising = () => summarise({ model, out: '', isAfterRun, print: vi.fn() });
    expect.soft(await readPolicyOf(summarising)).toEqual({ patience, limit: 7, limitFlag: null });
  }
});
