import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readModelThreshold } from '@circlet/checkpoint';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { patternImage } from './support/images.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet } from './support/program.ts';
import { lastJson, run } from './support/runs.ts';

const place = temporaryPlace();
const at = (...names: string[]): string => join(place.path, ...names);
const QUICK = ['--workers=1', '--threads=1', '--skip-embeddings'];
afterAll(() => place[Symbol.dispose]());

async function evaluate(...flags: string[]) {
  const stdout = await run(place, ['evaluate', '--threads=1', '--json', ...flags]);
  return lastJson<{ classes: number; heldOut: boolean | null; trainedClasses: number }>(stdout);
}
const reportOf = (name: string) =>
  JSON.parse(readFileSync(at(name, 'report.json'), 'utf8')) as { conventions: string[] };

// The run holds out every second of 12 classes. A class that is added before them shifts all positions.
beforeAll(async () => {
  await run(place, ['launch', `--recipe=${place.recipe({ steps: 2 })}`, '--run-dir=first', ...QUICK]);
  mkdirSync(join(place.data, 'added'));
  writeFileSync(join(place.data, 'added/0.pgm'), patternImage(20, 0, 16, 16));
});

it('scores the classes that were held out, from a lone model on data that has grown, moved and been renamed', async () => {
  cpSync(place.data, at('moved'), { recursive: true });
  renameSync(at('moved/class-00'), at('moved/other'));
  for (const file of ['model.safetensors', 'recipe.yaml']) cpSync(at('first', file), at('lone', file));
  expect(await evaluate('--model=lone', '--data=moved')).toMatchObject({
    classes: 7,
    heldOut: true,
    trainedClasses: 0,
  });
});

it('derives the record of a run that kept none from its ledger, although the data has grown', async () => {
  cpSync(at('first'), at('unrecorded'), { recursive: true });
  rmSync(at('unrecorded/trained-on.json'));
  expect(await evaluate('--model=unrecorded/checkpoints/step-000002')).toMatchObject({ classes: 7, heldOut: true });
  rmSync(at('unrecorded/ledger.jsonl'));
  expect(await evaluate('--model=unrecorded/checkpoints/step-000002')).toMatchObject({ heldOut: null });
});

it('keeps the stored threshold from one of trained classes, unless it is asked to replace it', async () => {
  for (const name of ['class-00', 'class-02']) cpSync(join(place.data, name), at('trained', name), { recursive: true });
  cpSync(at('first'), at('calibrated'), { recursive: true });
  const flags = ['--model=calibrated', '--data=trained', '--save-threshold'];
  await using refused = circlet(['evaluate', ...flags], { cwd: place.path });
  expect((await refused.ended).stderr).toContain('--include-trained');
  const thresholdOf = (name: string) => readModelThreshold(at(name, 'model.safetensors'));
  expect(thresholdOf('calibrated')).toEqual(thresholdOf('first'));
  expect(await evaluate(...flags, '--include-trained')).toMatchObject({ heldOut: false, trainedClasses: 2 });
  expect(thresholdOf('calibrated')?.warnings.join()).toContain('trained on some of these classes');
});

it('marks the classes that an imported ancestor trained, where a recipe fixes the split', async () => {
  const recipe = place.recipe({ steps: 1 });
  await run(place, ['import', '--weights=first/checkpoints/step-000002', `--recipe=${recipe}`, '--out=imported']);
  await run(place, ['launch', `--recipe=${recipe}`, '--pretrained=imported', '--run-dir=second', ...QUICK]);
  expect(reportOf('second').conventions).toContainEqual(expect.stringMatching(/^trainedClasses: 6 of the 6 /));
});

it('lets train hold out what its starting model held out', async () => {
  await run(place, ['train', 'images', '--pretrained=first', '--run-dir=third', '--steps=2', ...QUICK]);
  expect(reportOf('third').conventions.join()).not.toContain('trainedClasses');
  const { classes, heldOut } = await evaluate('--model=third');
  expect(heldOut).toBe(true);
  expect(classes).toBeGreaterThanOrEqual(6);
});
