import { expect, it } from 'vitest';
import {
  applyOverrides,
  isHeadLayoutOpen,
  overrideWritten,
  parseRecipe,
  parseWrittenRecipe,
  presetText,
  shardedIfLarge,
} from '../src/index.ts';
import { largeHeadNote } from '../src/head-sharding.ts';

const written = parseWrittenRecipe(presetText('face-r100'));
const PAIRS = { losses: [{ kind: 'pair-circle', gamma: 80, margin: 0.4 }] };

it.each([
  ['nothing else', {}, true, false],
  ['sharded: false', { 'head.sharded': false }, false, false],
  ['sharded: true', { 'head.sharded': true }, false, true],
  ['a sampled head', { 'head.sampleRate': 0.1 }, false, true],
  ['proxy-anchor', { losses: [{ kind: 'proxy-anchor' }] }, false, true],
  ['no class weights', PAIRS, false, false],
  ['the deterministic mode', { deterministic: true, threads: 1, 'batch.shardSize': 64 }, false, false],
])('the default with %s', (_what, overrides, isOpen, sharded) => {
  expect(isHeadLayoutOpen(overrideWritten(written, overrides))).toBe(isOpen);
  expect(applyOverrides(written, overrides).head.sharded).toBe(sharded);
});

it.each([
  [{}, 32_767, false],
  [{}, 32_768, true],
  [{}, 360_232, true],
  [{ 'model.embeddingDimension': 128 }, 85_742, false],
  [{ losses: [{ kind: 'subcenter-arcface', centers: 3 }] }, 11_000, true],
])('the size of the head decides: %j with %i classes', (overrides, numClasses, sharded) => {
  const recipe = applyOverrides(parseRecipe(presetText('face-r100')), overrides);
  expect(shardedIfLarge(recipe, numClasses).head.sharded).toBe(sharded);
});

it.each([[{ losses: [{ kind: 'proxy-anchor' }] }], [{ 'head.sampleRate': 0.1 }]])(
  'sharded: false is refused with %j',
  (needs) => {
    const refused = () => applyOverrides(written, { ...needs, 'head.sharded': false });
    expect(refused).toThrow(expect.objectContaining({ code: 'CIRCLET_RECIPE_INVALID' }));
    expect(refused).toThrow('head.sharded');
  },
);

it.each([
  [{}, true, 2, /sharded .* it is large.*head.sharded=false/],
  [{ 'head.sharded': true }, true, 2, /sharded .* head.sharded is true/],
  [{ 'head.sampleRate': 0.1 }, true, 2, /sharded .*sampleRate.*checkpoint\.$/],
  [{ 'head.sharded': false }, false, 2, /replicated .* head.sharded is false/],
  [{ deterministic: true, threads: 1, 'batch.shardSize': 64 }, false, 2, /replicated .* deterministic/],
  [{}, false, 1, /replicated .* one worker/],
  [{}, false, 2, /replicated .* accumulation/],
])('says why a large head with %j has sharded: %s on %i workers', (overrides, sharded, numWorkers, note) => {
  const recipe = applyOverrides(written, { ...overrides, 'head.sharded': sharded });
  expect(largeHeadNote(recipe, overrideWritten(written, overrides), 32_768, numWorkers)).toMatch(note);
  expect(largeHeadNote(recipe, written, 32_767, numWorkers)).toBeNull();
});
