import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { writeImageFolder } from './support/images.ts';
import { writeModel } from './support/model.ts';
import { temporaryPlace } from './support/place.ts';
import { lastJson, run } from './support/runs.ts';

const place = temporaryPlace();
afterAll(() => place[Symbol.dispose]());

const LOWER = [
  'patch_embed',
  'cls_token',
  'pos_embed',
  'norm',
  ...Array.from({ length: 8 }, (_, at) => `blocks.${at}`),
];
const FREEZE = `--set=optimizer.rateFactors=${JSON.stringify(LOWER.map((layer) => ({ layer, factor: 0 })))}`;

beforeAll(async () => {
  const source = writeImageFolder(join(place.path, 'photos'), { classes: 24, imagesPerClass: 6 });
  const vit = { size: 'tiny', patchSize: 14, pretrainedImageSize: 28, pooling: 'class-and-middle' };
  const recipe = {
    name: 'cache',
    model: { backbone: 'vit', vit, inputShape: [28, 28, 3], width: 0.125, embeddingDimension: 48, whitening: true },
    losses: [{ kind: 'pair-circle', gamma: 32, margin: 0.25 }],
    data: { source, unseenEvery: 4, cacheFeatures: true, sampler: { P: 4, K: 2 } },
    batch: { global: 8 },
    optimizer: { kind: 'adamw', learningRate: 0.001 },
    epochs: 1,
    precision: 'fp32',
    validation: { metric: 'mapAtR', classEvery: 5, by: 'name' },
  };
  writeFileSync(join(place.path, 'recipe.yaml'), JSON.stringify(recipe));
  await writeModel(join(place.path, 'start'), join(place.path, 'recipe.yaml'), 1);
});

const launch = (folder: string, ...flags: string[]): Promise<string> =>
  run(place, ['launch', '--threads=1', '--skip-embeddings', `--run-dir=${folder}`, ...flags]);
const START = ['--recipe=recipe.yaml', '--set=model.initialWeights=start/model.safetensors'];
const COMPARE = ['--set=validation.keepPretrained=true', '--set=validation.interpolate=true'];
interface Report {
  readonly scores: { readonly mapAtR: number };
  readonly pretrained: { readonly mapAtR: number };
  readonly modelStep: number;
}
const reportOf = (folder: string) =>
  JSON.parse(readFileSync(join(place.path, folder, 'report.json'), 'utf8')) as Report;

it('two workers that cache the frozen layers report the score that evaluate computes from the pixels', async () => {
  expect(await launch('cached', ...START, ...COMPARE, FREEZE, '--workers=2', '--steps=4')).toContain('half trained');
  const { mapAtR } = lastJson<{ mapAtR: number }>(await run(place, ['evaluate', '--model=cached', '--json']));
  expect(reportOf('cached').scores.mapAtR).toBeCloseTo(mapAtR, 3);
});

it('a resumed run that freezes trained layers does not call their output pretrained', async () => {
  await launch('whole', ...START, '--workers=1', '--steps=2');
  await launch('late', '--resume=whole', FREEZE, '--workers=1', '--steps=4', ...COMPARE);
  await launch('early', ...START, ...COMPARE, '--workers=1', '--steps=1');
  expect(reportOf('late').pretrained.mapAtR).toBeCloseTo(reportOf('early').pretrained.mapAtR, 4);
});

it('a best model from before its layers were frozen is scored with its own layers', async () => {
  const validating = ['--workers=1', '--validate-every=2', '--set=validation.metric=mapAtR'];
  await launch('good', ...START, ...validating, '--steps=2');
  await launch('spoiled', '--resume=good', '--lr=1', '--steps=4');
  await launch('frozen', '--resume=spoiled', FREEZE, '--steps=6');
  expect(reportOf('frozen').modelStep).toBe(2);
  expect(reportOf('frozen').scores.mapAtR).toBeCloseTo(reportOf('good').scores.mapAtR, 4);
});
