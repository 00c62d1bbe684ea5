import { thresholdMetadata } from '@circlet/common/threshold';
import { parseRecipe, type Recipe } from '@circlet/recipe';
import { expect, it } from 'vitest';
import {
  importedThreshold,
  preprocessingMetadata,
  statedPreprocessing,
} from '../src/cluster/settings/model-metadata.ts';

const { data } = parseRecipe(`
name: tiny
model: { backbone: iresnet, depth: 10, width: 0.0625, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: softmax }]
batch: { global: 4 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
precision: bf16
`);
const withResize = (resize: Partial<Recipe['data']['resize']>): Recipe['data'] => ({
  ...data,
  resize: { ...data.resize, ...resize },
});
const NEW_DEFAULTS = withResize({ valueRange: 'auto', shrinkOnLoad: true });
const TWELVE_BITS = withResize({ valueRange: [0, 4095] });

it('tells the user of an export the range of deep images, and how large JPEGs are decoded', () => {
  expect(preprocessingMetadata(data)).not.toHaveProperty(['circlet.valueRange']);
  expect(preprocessingMetadata(TWELVE_BITS)).toMatchObject({ 'circlet.valueRange': '0,4095' });
  expect(preprocessingMetadata(NEW_DEFAULTS)).toMatchObject({
    'circlet.valueRange': 'auto',
    'circlet.shrinkOnLoad': 'true',
  });
});

it('reads back every key of the preprocessing', () => {
  const normalization = { mean: [1, 2, 3], deviation: [4, 5, 6], bgr: true };
  const resize = { kernel: 'cubic', fit: 'cover', cropFraction: 0.8, valueRange: [1, 99], shrinkOnLoad: true } as const;
  expect(statedPreprocessing(preprocessingMetadata({ ...data, normalization, resize }))).toEqual({
    normalization,
    resize,
  });
});

it('keeps the threshold of an older export under the defaults of new models, but not under another range', () => {
  const rates = { value: 0.5, falseAcceptRate: 0.01, falseRejectRate: 0.01, samePairs: 100, differentPairs: 100 };
  const threshold = { ...rates, crossValidated: true, method: '', stricter: [], warnings: [] };
  const metadata = { ...preprocessingMetadata(data), ...thresholdMetadata(threshold) };
  expect(importedThreshold(metadata, NEW_DEFAULTS, false).threshold?.value).toBe(0.5);
  expect(importedThreshold(metadata, TWELVE_BITS, false).threshold).toBeNull();
});
