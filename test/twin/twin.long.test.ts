import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseRecipe, presetText } from '@circlet/recipe';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { type RunningProgram, start } from '../e2e/support/program.ts';
import { launch, succeeded } from '../e2e/support/runs.ts';
import { writeDraws } from './draws.ts';
import { AUGMENTATION_BUG, FULL_GPU, type Patch, patching } from './patches.ts';

// README.md describes the method.

const python = process.env['CIRCLET_PYTHON'] ?? '';
const place = temporaryPlace();
afterAll(() => place[Symbol.dispose]());

const set = (values: Readonly<Record<string, unknown>>): string[] =>
  Object.entries(values).map(([key, value]) => `--set=${key}=${JSON.stringify(value)}`);

const NARROW = set({ 'model.width': 0.0625 });
const RESNET = ['--pretrained=resnet50.safetensors', ...NARROW, ...set({ 'data.unseenEvery': 0 })];
const PHOTOS = ['--data=photos', '--epochs=3', ...set({ 'data.resize.kernel': 'pil-bilinear' })];
// Beside the large gradients of these small networks, the recipes' own weight decay would be within the tolerance.
const FACE = ['--recipe=face-r100', '--image-size=24', '--embedding-dim=16', '--weight-decay=0.05', ...NARROW];
const RETRIEVAL = ['--recipe=retrieval', '--image-size=32', '--embedding-dim=16', '--weight-decay=0.05'];
const REID = ['--recipe=reid-r50', '--image-size=32x16', '--embedding-dim=128', '--weight-decay=1'];

/** What replay.py says about one step. */
interface StepReport {
  readonly epoch: number;
  /** The names of the tensors that are beyond the tolerance, and `loss` or `gradient norm` if those are. */
  readonly differing: readonly string[];
  readonly tensorError: number;
  readonly lossError: number;
}

const startPython = (script: string, ...args: string[]): RunningProgram =>
  start(python, ['-B', join(import.meta.dirname, script), ...args], { cwd: place.path });

let twin: RunningProgram;

async function replay(run: string): Promise<StepReport[]> {
  twin.type(`${run}\n`);
  const { steps, error } = await twin.logged({ event: 'replayed', run });
  if (typeof error === 'string') throw new Error(error);
  return steps as StepReport[];
}

/** Trains with two workers and a checkpoint after every step, and lets PyTorch take each step again. */
async function trainAndReplay(name: string, flags: readonly string[], patches: readonly Patch[] = []) {
  const run = join(place.path, name);
  const { env, unapplied } = patching(patches, `${run}-patch`);
  const common = ['--workers=2', '--device=cpu', '--precision=fp32', '--skip-embeddings', `--run-dir=${run}`];
  await using program = launch(place, [...flags, ...common, ...set({ 'checkpoints.keepEverySteps': 1 })], env);
  await succeeded(program);
  expect(unapplied(), 'the patches whose text is no longer in the build').toEqual([]);
  const model = await writeDraws(run);
  const steps = await replay(run);
  const largest = (key: 'tensorError' | 'lossError'): string =>
    Math.max(...steps.map((step) => step[key])).toExponential(1);
  console.info(`${name}: ${steps.length} steps, tensors ${largest('tensorError')}, loss ${largest('lossError')}`);
  return { steps, model, log: program.log };
}

function expectAgreement(steps: readonly StepReport[], numEpochs: number): void {
  expect(steps.filter(({ differing }) => differing.length > 0)).toEqual([]);
  expect(steps.at(-1)?.epoch).toBe(numEpochs - 1);
}

const skipReason = python === '' ? ' (skipped: CIRCLET_PYTHON is not set)' : '';

describe.skipIf(python === '')(`the PyTorch twin${skipReason}`, () => {
  beforeAll(async () => {
    await using writer = startPython('write_inputs.py', place.path);
    const { code, stderr } = await writer.ended;
    expect(code, stderr).toBe(0);
    twin = startPython('replay.py');
    return async () => {
      twin.child.stdin?.end();
      await twin.ended;
    };
  });

  it('agrees with face-r100 on WebDataset shards, with Partial FC and the micro-batches that auto-fit chooses', async () => {
    const flags = [...FACE, '--data=face-shards', '--batch-size=32', '--epochs=3'];
    // With this floor, about half of the initial class weights decay.
    const floor = { 'optimizer.headDecayFloor': 0.02 };
    const more = set({ 'model.depth': 18, 'head.sharded': true, 'head.sampleRate': 0.5, ...floor });
    const { steps, log } = await trainAndReplay('face', [...flags, ...more], FULL_GPU);
    const plan = log.findLast(({ event }) => event === 'memory plan chosen');
    expect(plan).toMatchObject({ microBatches: 4, activationCheckpointing: true });
    expectAgreement(steps, 3);
  });

  it('agrees with reid-r50', async () => {
    const flags = [...REID, ...PHOTOS, ...RESNET, '--batch-size=16', ...set({ 'schedule.warmupEpochs': 1 })];
    expectAgreement((await trainAndReplay('reid', flags)).steps, 3);
  });

  it('agrees with retrieval', async () => {
    const flags = [...RETRIEVAL, ...PHOTOS, ...RESNET, '--batch-size=20'];
    expectAgreement((await trainAndReplay('retrieval', flags)).steps, 3);
  });

  it('agrees with retrieval on an ONNX backbone, with the feature cache, gradient caching and validation', async () => {
    const flags = [...RETRIEVAL, ...PHOTOS, '--pretrained=small.onnx', '--batch-size=20'];
    const more = set({
      'optimizer.rateFactors': ['stem', 'lower'].map((layer) => ({ layer, factor: 0 })),
      'data.cacheFeatures': true,
      'data.augmentation.flip': 0,
      'data.augmentation.randomResizedCrop': null,
      'batch.shardSize': 5,
      'data.unseenEvery': 4,
      'validation.everyEpochs': 1,
    });
    const { steps, model } = await trainAndReplay('onnx', [...flags, ...more]);
    expect(model.stem, 'the layers whose output is cached').not.toBeNull();
    expectAgreement(steps, 3);
  });

  it('disagrees from the second epoch on if augmentation changes the cached images', async () => {
    const flags = [...FACE, '--data=faces', '--batch-size=16', '--epochs=3', ...set({ 'model.depth': 10 })];
    const { steps } = await trainAndReplay('bug', flags, AUGMENTATION_BUG);
    expectAgreement(
      steps.filter(({ epoch }) => epoch === 0),
      1,
    );
    for (const epoch of [1, 2]) {
      const differing = steps.filter((step) => step.epoch === epoch).flatMap((step) => step.differing);
      expect(differing).toEqual(expect.arrayContaining(['loss', 'conv1.weight', 'bn1.running_mean', 'head.weight']));
    }
  });

  it('refuses a recipe key that it does not implement', async () => {
    const shipped = parseRecipe(presetText('reid-r50'));
    const augmentation = { ...shipped.data.augmentation, grey: 0.1, blur: 2 };
    const model = { ...shipped.model, width: 0.0625 };
    const recipe = { ...shipped, model, precision: 'fp32', data: { ...shipped.data, source: 'photos', augmentation } };
    writeFileSync(join(place.path, 'draws.json'), JSON.stringify({ recipe, stepsPerEpoch: 1, numMicroBatches: 2 }));
    await expect(replay(place.path)).rejects.toThrow(
      'does not implement data.augmentation.grey=0.1, data.augmentation.blur=2.',
    );
  });
});
