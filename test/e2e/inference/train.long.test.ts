import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, formatRecipe, parseRecipe } from '@circlet/recipe';
import { readSafetensors } from '@circlet/training';
import { train, type TrainResult } from 'circlet';
import { expect, it, onTestFinished, vi } from 'vitest';
import { auditOf } from '../support/audit.ts';
import { patternImage, writeImageFolder } from '../support/images.ts';
import { writeModel } from '../support/model.ts';
import { temporaryPlace } from '../support/place.ts';
import { circlet } from '../support/program.ts';
import { lastJson, run } from '../support/runs.ts';

const FAST = ['--threads=1', '--skip-embeddings'];

/** A small random network stands in for the pretrained one. */
async function placeWithModel() {
  const place = temporaryPlace();
  const photos = writeImageFolder(join(place.path, 'photos'), { classes: 24, imagesPerClass: 8 });
  const start = await writeModel(join(place.path, 'start'), place.recipe({ steps: 1 }), 3);
  const reportIn = (folder: string) =>
    JSON.parse(readFileSync(join(place.path, folder, 'report.json'), 'utf8')) as TrainResult;
  const tensorsIn = async (folder: string) =>
    (await readSafetensors(join(place.path, folder, 'model.safetensors'))).tensors;
  return { ...place, photos, start, reportIn, tensorsIn };
}

/** Returns the mAP@R that `evaluate` finds for the run `a`. */
async function evaluated(place: Parameters<typeof run>[0]): Promise<number> {
  return lastJson<{ mapAtR: number }>(await run(place, ['evaluate', '--model=a', '--json', '--threads=1'])).mapAtR;
}

it('trains a probe on a frozen backbone, and stores a model and a recipe that give the same metrics again', async () => {
  using place = await placeWithModel();
  writeFileSync(join(place.photos, 'class-00', 'corrupt.jpg'), 'not an image');
  await run(place, ['train', 'photos', '--pretrained=start', '--run-dir=a', '--lr=0.01', '--threads=1']);
  const report = place.reportIn('a');
  expect(report.candidates?.find(({ chosen }) => chosen)?.name).toBeOneOf(['pretrained, whitened', 'trained']);
  expect(report.conventions.some((line) => line.startsWith('selection:'))).toBe(true);
  expect(report.threshold).not.toBeNull();
  expect(report.data.skipped).toHaveLength(1);
  expect((await auditOf(place, 'a')).code).toBe(0);

  const [before, after] = [await place.tensorsIn('start'), await place.tensorsIn('a')];
  for (const [name, tensor] of before) expect(after.get(name), name).toEqual(tensor);
  expect(after.get('probe.weight')?.values.some((value) => value !== 0)).toBe(true);

  expect(await evaluated(place)).toBeCloseTo(report.scores?.['mapAtR'] ?? NaN, 4);
  // Further training starts from the whole model, its linear layer included.
  await run(place, ['train', 'photos', '--pretrained=a', '--run-dir=c', '--mode=quick', '--steps=2', ...FAST]);
  expect(place.reportIn('c').pretrained?.['mapAtR']).toBeCloseTo(report.scores?.['mapAtR'] ?? NaN, 4);
  await run(place, ['launch', '--recipe=a/recipe.yaml', '--run-dir=b', ...FAST]);
  expect(place.reportIn('b')).toMatchObject({ workers: 1, scores: report.scores, pretrained: report.pretrained });
});

it('fine-tunes the backbone on a CPU when there are enough photos, and keeps the candidate that validates best', async () => {
  using place = await placeWithModel();
  writeImageFolder(join(place.path, 'many'), { classes: 24, imagesPerClass: 30 });
  await run(place, [
    'train',
    'many',
    '--pretrained=start',
    '--run-dir=a',
    '--device=cpu',
    '--lr=0.003',
    '--steps=100',
    // With this much time, the trial's speed changes neither the schedule nor the images that are scored.
    '--minutes=1000000',
    '--threads=1',
  ]);
  const { scores, pretrained, candidates = [], data } = place.reportIn('a');
  expect(scores?.['mapAtR']).toBeGreaterThan(pretrained?.['mapAtR'] ?? NaN);
  expect(candidates.map(({ name }) => name)).toEqual(
    expect.arrayContaining(['pretrained', 'pretrained, whitened', 'trained', 'half trained, half pretrained']),
  );
  const validated = candidates.map((candidate) => candidate.scores?.['mapAtR'] ?? NaN);
  expect(candidates.findIndex(({ chosen }) => chosen)).toBe(validated.indexOf(Math.max(...validated)));

  // The classes that train, those that choose and those that are reported are three different sets.
  const numClassesOf = (what: string) =>
    Number(place.events('a').find((event) => event['what'] === what)?.['numClasses']);
  expect(data.classes + numClassesOf('validation') + numClassesOf('unseen')).toBe(24);
  expect(existsSync(join(place.path, 'a', 'summary.json'))).toBe(true);
  expect(existsSync(join(place.path, 'a', 'held-out.safetensors'))).toBe(false);
  expect(await evaluated(place)).toBeCloseTo(scores?.['mapAtR'] ?? NaN, 4);
});

it('stops early and keeps the pretrained backbone when training makes it worse, and shows what the trained one scores', async () => {
  using place = await placeWithModel();
  const ruin = [
    '--mode=fine-tune',
    '--lr=3',
    '--workers=2',
    '--set=validation.everySteps=1',
    '--set=schedule.warmupSteps=0',
  ];
  await run(place, ['train', 'photos', '--pretrained=start', '--run-dir=a', ...ruin, ...FAST]);
  const { steps, modelStep, scores, trained } = place.reportIn('a');
  expect([steps, modelStep]).toEqual([5, 0]);
  expect(trained?.['mapAtR']).toBeLessThan(scores?.['mapAtR'] ?? NaN);
  const kept = await place.tensorsIn('a');
  for (const [name, tensor] of await place.tensorsIn('start')) expect(kept.get(name), name).toEqual(tensor);
});

it('leaves the whitened model when it is stopped at its first step', async () => {
  using place = await placeWithModel();
  const stop = new AbortController();
  const options = { data: place.photos, pretrained: join(place.path, 'start'), runDir: join(place.path, 'a') };
  const flags = { mode: 'quick', threads: 1, steps: 10_000, lr: 3, minutes: 30, signal: stop.signal };
  const result = await train({ recipe: 'auto', ...options, ...flags, onProgress: () => stop.abort() });
  expect(result.complete).toBe(false);
  const kept = await place.tensorsIn('a');
  for (const [name, tensor] of await place.tensorsIn('start')) expect(kept.get(name), name).toEqual(tensor);
  expect(kept.get('probe.weight')?.values.some((value) => value !== 0)).toBe(true);
});

it('prints nothing but a recipe with --check, which times nothing', async () => {
  using place = await placeWithModel();
  await using program = circlet(['train', 'photos', '--pretrained=start', '--check'], { cwd: place.path });
  const { stdout, stderr } = await program.ended;
  expect(parseRecipe(stdout).data.source).toBe(place.photos);
  expect(stderr).toContain('With --minutes, this machine is timed');
});

it('keeps the people of two splits apart, as the run that it starts from does', async () => {
  using place = await placeWithModel();
  const stored = join(place.start, 'recipe.yaml');
  const recipe = applyOverrides(parseRecipe(readFileSync(stored, 'utf8')), { 'data.classLevel': 'last' });
  writeFileSync(stored, formatRecipe(recipe));
  for (const [split, folder] of ['bounding_box_train', 'query', 'bounding_box_test'].entries()) {
    mkdirSync(join(place.path, 'people', folder), { recursive: true });
    for (let image = 0; image < 64; image++) {
      const person = 1 + (image % 16);
      const name = `${String(person).padStart(4, '0')}_c${1 + split}s1_${String(image).padStart(6, '0')}_00.pgm`;
      writeFileSync(join(place.path, 'people', folder, name), patternImage(person, 64 * split + image, 16, 16));
    }
  }
  await using program = circlet(['train', 'people', '--pretrained=start', '--check'], { cwd: place.path });
  const { stdout, stderr } = await program.ended;
  expect(stdout, stderr).toContain('classLevel: last');
});

it('is what the library runs for the recipe "auto", also as the only task of a Slurm job', async () => {
  using place = await placeWithModel();
  vi.stubEnv('SLURM_PROCID', '0').stubEnv('SLURM_NTASKS', '1').stubEnv('SLURM_JOB_ID', '7');
  onTestFinished(() => void vi.unstubAllEnvs());
  const pretrained = join(place.path, 'start', 'model.safetensors');
  const options = { batchSize: 18, epochs: 2, threads: 1, skipEmbeddings: true, runDir: join(place.path, 'a') };
  const result = await train({ recipe: 'auto', data: place.photos, pretrained, ...options });
  expect(result).toMatchObject({ complete: true, epochs: 2 });
  expect(result.pretrained?.['mapAtR']).toBeGreaterThan(0);
});

it("trains with a plugin's loss and data set", async () => {
  using place = await placeWithModel();
  const plugin = `import { readdirSync } from 'node:fs';
import { defineDataset, defineLoss, tf, z } from '${new URL('../../../packages/circlet/dist/index.js', import.meta.url).href}';
export const loss = defineLoss({ name: 'pull', build: () => ({ cosines, positives }) => tf.sub(1, cosines).mul(positives).mean() });
export const data = defineDataset({
  name: 'first-classes',
  options: { count: z.number() },
  open: ({ source, options }) => readdirSync(source).sort().slice(0, options.count).flatMap((label) =>
    readdirSync(source + '/' + label).map((file) => ({ path: label + '/' + file, label }))),
});`;
  writeFileSync(join(place.path, 'mine.mjs'), plugin);
  const set = ['losses=[{kind: pull}]', 'data.kind=first-classes', 'data.options.count=16'].map(
    (one) => `--set=${one}`,
  );
  await run(place, [
    'train',
    'photos',
    '--pretrained=start',
    '--run-dir=a',
    '--plugin=mine.mjs',
    '--steps=3',
    ...set,
    ...FAST,
  ]);
  expect(place.reportIn('a')).toMatchObject({ complete: true, steps: 3 });
  expect(place.reportIn('a').data.classes).toBeLessThanOrEqual(12);
});

it("trains with a plugin's loss that has state through the library", async () => {
  using place = await placeWithModel();
  const result = await train({
    ...{ recipe: 'auto', data: place.photos, pretrained: join(place.path, 'start'), runDir: join(place.path, 'a') },
    plugins: [join(import.meta.dirname, '../../../examples/adaface.mjs')],
    set: { losses: [{ kind: 'adaface' }] },
    ...{ batchSize: 18, steps: 3, threads: 1, skipEmbeddings: true },
  });
  expect(result).toMatchObject({ complete: true, steps: 3 });
});
