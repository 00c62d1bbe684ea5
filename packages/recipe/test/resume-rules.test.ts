import { expect, it } from 'vitest';
import { applyOverrides, parseRecipe, presetText } from '../src/index.ts';
import { recipeFingerprint, resumeChanges, whyIncomparable } from '../src/internal.ts';
import { allKeys } from '../src/json-schema.ts';
import { rulesOfKey } from '../src/resume-changes.ts';
import { RESUME_RULES } from '../src/resume-rules.ts';

const PLUGIN_KEYS = ['losses.0.level', 'losses.0.options.any', 'model.options.any', 'data.options.any'];
const keys = [...allKeys(), ...PLUGIN_KEYS, 'data.sampler', 'data.columns.path'];
const isSection = (key: string) => allKeys().some((other) => other.startsWith(`${key}.`)) && key !== 'data.sampler';

it('has a rule without a condition for every key of the schema', () => {
  const sections = new Set(keys.filter((key) => rulesOfKey(key).every(({ when }) => when)).filter(isSection));
  const without = keys.filter((key) => !sections.has(key) && rulesOfKey(key).every(({ when }) => when));
  expect(keys.length).toBeGreaterThan(200);
  expect(without).toEqual([]);
});

it('names only keys of the schema', () => {
  const named = RESUME_RULES.flatMap((rule) => rule.keys.map((key) => key.replace('.*', '').replace('.N', '.0')));
  expect(named.filter((key) => !keys.includes(key))).toEqual([]);
});

const before = parseRecipe(presetText('face-r100'));

it.each([
  [{ 'batch.global': 1024 }, 'converted', undefined],
  [{ epochs: 40 }, 'converted', 'earlyStop'],
  [{ seed: 9 }, 'converted', undefined],
  [{ 'optimizer.kind': 'adam' }, 'resets', undefined],
  [{ 'optimizer.learningRate': 0.123 }, 'free', undefined],
  [{ 'ema.decay': 0.9 }, 'resets', 'best'],
  [{ 'validation.metric': 'mapAtR' }, 'free', 'best'],
  [{ 'data.normalization.mean': [100] }, 'resets', 'best'],
  [{ 'losses.0.margin': 0.3 }, 'free', undefined],
  [{ losses: [{ kind: 'pair-circle', gamma: 32, margin: 0.25 }] }, 'refused', undefined],
  [{ 'model.depth': 50 }, 'refused', 'best'],
  [{ 'model.inputShape': [128, 128, 3] }, 'checked', 'best'],
  [{ 'data.unseenEvery': 10 }, 'checked', undefined],
])('%j is %s', (overrides, kind, resets) => {
  const after = applyOverrides(before, overrides);
  const rules = new Set(resumeChanges(before, after).map(({ rule }) => rule));
  expect([...rules].map((rule) => rule.kind)).toEqual([kind]);
  const incomparable = whyIncomparable(recipeFingerprint(before), recipeFingerprint(after));
  expect([incomparable !== null, [...rules][0]?.restartsPatience === true]).toEqual([
    resets === 'best',
    resets === 'earlyStop',
  ]);
});

it('sees no change in a default that is written out', () => {
  const after = applyOverrides(before, { 'validation.metric': 'recallAt1', 'data.normalization.bgr': false });
  expect(resumeChanges(before, after)).toEqual([]);
});
