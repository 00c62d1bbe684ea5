import { existsSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readCheckpoint, readSafetensors } from '@circlet/checkpoint';
import { formatScore } from '@circlet/common/format';
import { naming } from '@circlet/testing/matchers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { circlet, untilAllGone } from './support/program.ts';
import { checkpointsOf, lastJson, launch, run, succeeded } from './support/runs.ts';

const STEPS = 20;

/** The held-out images: six classes of four. */
const NUM_IMAGES = 24;

const CORRUPT = 'class-00/1.pgm';

/** The schedule has as many epochs as the run has steps. The first is a warm-up, and the others follow a cosine. */
function rateAt(step: number, stepsPerEpoch: number) {
  const epoch = step / stepsPerEpoch;
  return 0.05 * (epoch < 1 ? 0.25 + 0.75 * epoch : (1 + Math.cos((Math.PI * (epoch - 1)) / (STEPS - 1))) / 2);
}

type Speed = Record<'imagesPerSecond' | 'trainSeconds', number>;

describe('a run of two workers', () => {
  const place = temporaryPlace();
  let folder: string;
  let printed: string;
  let report: Record<'scores' | 'rawPixels', { recallAt1: number }> & { margins: { scores: { recallAt1: number } } };
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8');

  beforeAll(async () => {
    const recipe = place.recipe({ steps: STEPS, checkpointEvery: 10, more: 'movingAverage: { decay: 0.5 }' });
    const flags = ['--workers=2', '--threads=1', '--set=schedule.warmupEpochs=1', '--set=schedule.warmupFrom=0.25'];
    writeFileSync(join(place.data, CORRUPT), 'P5 16');
    await using program = circlet(['launch', `--recipe=${recipe}`, ...flags], { cwd: place.path });
    printed = await succeeded(program);
    await untilAllGone(program);
    folder = join(place.path, 'runs', readlinkSync(join(place.path, 'runs/latest')));
    report = JSON.parse(read('report.json')) as typeof report;
  });
  afterAll(() => place[Symbol.dispose]());

  it('leaves a model, its recipe and a report', () => {
    const model = join(folder, 'model.safetensors');
    expect(report).toMatchObject({
      recipe: 'tiny',
      complete: true,
      steps: STEPS,
      workers: 2,
      precision: 'fp32',
      wholeRun: { images: 8 * STEPS },
      model,
    });
    // The raw pixels depend on the images alone.
    expect(report.rawPixels.recallAt1).toBeCloseTo(20 / NUM_IMAGES, 6);
    expect(existsSync(join(folder, 'recipe.yaml'))).toBe(true);
    expect(printed).toContain(join(folder, 'report/index.html'));
    const score = formatScore(report.scores.recallAt1, report.margins.scores.recallAt1);
    expect(printed).toContain(score);
    expect(read('report/index.html')).toContain(score);
    // A comparison of runs tells by these whether they were scored on the same images.
    const training = place.events('runs/latest').find(({ event }) => event === 'training');
    expect(training).toMatchObject({ dataHash: naming(/^\w{32}/), dataFingerprint: naming(/\w/) });
    // Nobody asked for a trace.
    expect(place.files().filter((file) => file.includes('trace'))).toEqual([]);
  });

  it("saves the EMA as the model, and the run's place in its checkpoint", async () => {
    const last = await readCheckpoint(join(folder, `checkpoints/step-0000${STEPS}`));
    const { tensors, metadata } = await readSafetensors(join(folder, 'model.safetensors'));
    expect(tensors.get('conv1.weight')?.values).toEqual(last.optimizer.get('average/conv1.weight')!.values);
    expect(last).toMatchObject({ epoch: STEPS / 3, sampler: { step: STEPS }, random: { seed: 1, position: STEPS } });
    expect(last.sampler).toHaveProperty('content', expect.stringMatching(/^[0-9a-f]{32}$/));
    expect(Object.keys(metadata)).toEqual(expect.arrayContaining(['step', 'circlet.threshold']));
    expect(checkpointsOf(place, 'runs/latest').at(-1)).toBe(read('checkpoints/latest').trim());
  });

  it('follows the schedule of all its epochs, although maxSteps ends it earlier', () => {
    const { steps } = JSON.parse(read('history.json')) as { steps: { columns: { learningRate: number[] } } };
    expect(steps.columns.learningRate).toEqual(
      Array.from({ length: STEPS }, (_, step): unknown => expect.closeTo(rateAt(step, 3), 4)),
    );
  });

  it("counts all workers' images in its report and its speed, and one worker's in its profile", () => {
    const { imagesPerSecond, trainSeconds, ...counts } = JSON.parse(read('report.json')) as Speed;
    expect(imagesPerSecond * trainSeconds).toBeCloseTo(8 * STEPS);
    expect(counts).toMatchObject({ epochs: STEPS / 3, data: { classes: 6, images: 24 } });
    expect(JSON.parse(read('profile.json'))).toMatchObject({ images: 4, measured: { workers: 2 } });
    expect(JSON.parse(read('status.json'))).toMatchObject({ step: STEPS, totalSteps: STEPS });
  });

  it('resumes with a larger batch, and keeps its micro-batch size, its place in the schedule and its counts', async () => {
    const flags = ['--workers=2', '--batch-size=12', `--steps=${STEPS + 3}`, '--skip-embeddings'];
    flags.push('--set=checkpoints.keepEveryEpochs=1', '--set=validation.everyEpochs=1');
    // This name looks like that of an unfinished file, and the folder must outlast the job all the same.
    const out = 'resumed.partial-fc';
    const output = await run(place, ['launch', `--resume=${folder}`, '--runs=others', `--run-dir=${out}`, ...flags]);
    expect(output).toEqual(naming('do not divide', 'epoch 8.0/8'));
    const json = (name: string): unknown => JSON.parse(read(`../../${out}/${name}.json`));
    expect(json('run')).toMatchObject({ workers: 2, shards: 3 });

    // Six epochs and 16 images were done, which is nearest to 13 of the new steps.
    const { steps } = json('history') as { steps: { columns: { learningRate: number[] } } };
    expect(steps.columns.learningRate[STEPS]).toBeCloseTo(rateAt(13, 2), 5);
    expect(checkpointsOf(place, out)).toEqual(['step-000020', 'step-000021', 'step-000023']);
    expect(place.events(out).find(({ event }) => event === 'evaluation')).toMatchObject({ step: 21 });
    const last = await readCheckpoint(join(place.path, out, 'checkpoints/step-000023'));
    expect(last).toMatchObject({ epoch: 8, sampler: { step: 16 }, recipe: naming('global: 12') });

    const images = 8 * STEPS + 3 * 12;
    const resumed = json('report') as Speed & { wholeRun: Speed };
    expect(resumed).toMatchObject({ steps: STEPS + 3, epochs: 8, wholeRun: { images } });
    expect(resumed.imagesPerSecond * resumed.trainSeconds).toBeCloseTo(3 * 12);
    expect(resumed.wholeRun.imagesPerSecond * resumed.wholeRun.trainSeconds).toBeCloseTo(images);
    const page = read(`../../${out}/report/index.html`).replaceAll(/(?:<[^>]*>\s*)+/g, '|');
    expect(page).toContain(`|Images trained|${images}|`);
    expect(page).toContain('|Training classes|6|Training images|24|');
    const audit = await run(place, ['audit', out, '--json']);
    expect(audit).not.toContain('unseenEvery');
    expect(lastJson(audit)).toMatchObject({
      isProven: true,
      trainedPositions: images,
      replaced: [{ run: 1, image: CORRUPT }],
      plan: { numImages: 24, globalBatch: 12, stepsPerEpoch: 2 },
    });
  });

  it.concurrent('gives up its micro-batch size on request', async () => {
    const flags = ['--workers=2', '--batch-size=12', '--set=batch.microBatchSize=null', '--check'];
    await using program = circlet(['launch', `--resume=${folder}`, ...flags], { cwd: place.path });
    expect((await program.ended).code).toBe(0);
    expect(program.output).not.toContain('do not divide');
  });

  it.concurrent('gets the same score from evaluate', async () => {
    const stdout = await run(place, ['evaluate', '--model=runs/latest/model.safetensors', '--json']);
    const { images, recallAt1 } = lastJson<{ recallAt1: number; images: number }>(stdout);
    expect(images).toBe(NUM_IMAGES);
    expect(recallAt1).toBeCloseTo(report.scores.recallAt1, 6);
  });

  it.concurrent('gets the same score and all pictures from report', async () => {
    await run(place, ['report']);
    const summary = JSON.parse(read('summary.json')) as { images: number; scores: { cmc: number[] } };
    expect(summary).toMatchObject({ images: NUM_IMAGES, lacksImages: false, unreadFiles: [] });
    expect(summary.scores.cmc[0]).toBeCloseTo(report.scores.recallAt1, 5);
    for (const picture of ['loss', 'speed', 'roc', 'cmc', 'distributions', 'pca', 'umap', 'best']) {
      expect(existsSync(join(folder, `report/${picture}.png`)), picture).toBe(true);
    }
  });

  it.concurrent('is exported with every trained value', async () => {
    await run(place, ['export', '--model=runs/latest', '--format=safetensors', '--out=exported.safetensors']);
    // Names and axis order are PyTorch's, so tensors are recognised by their sorted values.
    const contentsOf = async (path: string): Promise<[name: string, values: string][]> =>
      [...(await readSafetensors(path)).tensors].map(([name, { values }]) => [name, values.toSorted().join()]);
    const exported = new Set((await contentsOf(join(place.path, 'exported.safetensors'))).map(([, values]) => values));
    const trained = await contentsOf(join(folder, 'model.safetensors'));
    expect(trained.length).toBeGreaterThan(20);
    expect(trained.filter(([, values]) => !exported.has(values)).map(([name]) => name)).toEqual([]);
  });
});

it('the JSON log says why a run failed', async () => {
  using place = temporaryPlace();
  await using program = launch(place, [`--recipe=${place.recipe({ steps: 3 })}`, '--data=recipe-0.yaml']);
  const { stderr, code } = await program.ended;
  expect(code).toBe(2);
  const failed = program.log.at(-1);
  expect(failed).toMatchObject({ event: 'failed', level: 50, name: 'UsageError' });
  expect(stderr.trimEnd()).toBe(`error CIRCLET_COORDINATOR_USAGE: ${String(failed?.text)}`);
});
