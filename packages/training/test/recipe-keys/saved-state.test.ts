import { join } from 'node:path';
import { readCheckpoint, readSafetensors } from '@circlet/checkpoint';
import type { OverrideValue } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { batchOf } from '@circlet/testing/images';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { beginCheckpoint, saveModel, type TrainerState } from '../../src/index.ts';
import { readWeightsOf } from '../../src/state/model-weights.ts';
import { restoreCheckpoint, restoreEvaluatedModel } from '../../src/state/restore-checkpoint.ts';
import { cluster } from '../support/cluster.ts';
import { tinyNetwork } from '../support/tiny-network.ts';
import { LOSSES, tinyRecipe } from '../support/tiny-recipe.ts';

const KEYS = {
  // Each class has two rows.
  losses: [LOSSES['subcenter-arcface']],
  'optimizer.kind': 'adam',
  'optimizer.rateFactors': [{ layer: 'conv1', factor: 0 }],
  movingAverage: { decay: 0.2, warmup: true, buffers: true },
};
const METADATA = { epoch: 0.3, recipe: 'name: tiny', sampler: { position: 3 }, random: { seed: 1 }, metadata: {} };
const NAMES = [...tinyNetwork().parameters, ...tinyNetwork().buffers, { name: 'head.weight' }].map(({ name }) => name);

const start = (keys: Record<string, OverrideValue>, numWorkers = 1) =>
  cluster({ recipe: tinyRecipe({ ...KEYS, ...keys }), numWorkers, numMicroBatches: 2 });
const plain = (tensors: TrainerState['tensors']) =>
  Object.fromEntries([...tensors].map(([name, { values }]) => [name, [...values]]));

const folder = await temporaryFolder();
const run = start({ 'head.sharded': true }, 2);
const batch = batchOf({ size: 16, numClasses: 4 });
const states: Record<string, number[]>[] = [];
let [path, saved, evaluated] = ['', plain(new Map()), plain(new Map())];

/** Returns rank 0's tensors, with the rows of the class weights from both ranks. */
async function wholeState() {
  const [first, second] = (await run.snapshots()).map(({ tensors }) => plain(tensors));
  for (const name of Object.keys(first!)) if (name.endsWith('head.weight')) first![name]!.push(...second![name]!);
  return first!;
}

beforeAll(async () => {
  states.push(await wholeState());
  for (let step = 0; step < 3; step++) {
    await run.step(batch);
    states.push((saved = await wholeState()));
  }
  evaluated = Object.fromEntries(
    NAMES.map((name) => [name, saved[name === 'conv1.weight' ? name : `average/${name}`]!]),
  );
  const [writing] = await Promise.all(
    run.trainers.map((trainer, rank) => beginCheckpoint(trainer, run.groups[rank]!, folder.path, METADATA)),
  );
  path = (await writing!.written)!.path;
});
afterAll(() => Promise.all([run, folder].map((each) => each[Symbol.asyncDispose]())));

it('averages the weights and the running statistics after each step, with a warm-up', () => {
  for (const name of NAMES) {
    const expected = [0.1, 2 / 11, 0.2].reduce(
      (ema, decay, step) => decay * ema + (1 - decay) * states[step + 1]![name]![0]!,
      states[0]![name]![0]!,
    );
    expect(evaluated[name]![0], name).toBeCloseTo(expected, 5);
  }
  expect(evaluated['fc.weight']).not.toEqual(saved['fc.weight']);
});

it('saves the EMA as the model, which embeds as the trainer does', async () => {
  const file = join(folder.path, 'model.safetensors');
  await Promise.all(run.trainers.map((trainer, rank) => saveModel(trainer, run.groups[rank]!, file)));
  const { tensors, metadata } = await readSafetensors(file);
  expect(plain(tensors)).toEqual(evaluated);
  expect(metadata).toMatchObject({ step: '3' });
  expect(plain(await readWeightsOf(run.trainers[0]!, 'backbone'))).toEqual({ ...evaluated, 'head.weight': undefined });

  await using other = start({ movingAverage: null });
  await restoreEvaluatedModel(other.trainers[0]!, null, path);
  expect(plain((await other.trainers[0]!.snapshot()).tensors)).toMatchObject(evaluated);
  expect(await other.trainers[0]!.embed(batch.images, 16)).toEqual(await run.trainers[0]!.embed(batch.images, 16));
});

it("saves all of both ranks' state in a checkpoint, with the live weights as its model", async () => {
  const checkpoint = await readCheckpoint(path);
  expect(checkpoint).toMatchObject({ ...METADATA, step: 3 });
  expect([...checkpoint.model.keys()].sort()).toEqual(NAMES.toSorted());
  expect({ ...plain(checkpoint.model), ...plain(checkpoint.optimizer) }).toEqual(saved);
});

it.each([
  ['keeps all state for AdamW', { 'optimizer.kind': 'adamw' }, true, undefined],
  ['starts SGD without momentum', { 'optimizer.kind': 'sgd' }, false, undefined],
  ["restarts all of Adam's moments for a layer that begins to train", { 'optimizer.rateFactors': [] }, false, true],
])('a resume %s', async (_what, keys, keepsState, hasNewMoments) => {
  await using other = start(keys);
  expect((await restoreCheckpoint(other.trainers[0]!, null, path)).hasNewMoments).toBe(hasNewMoments);
  const { step, tensors } = await other.trainers[0]!.snapshot();
  expect(step).toBe(3);
  for (const [name, values] of Object.entries(plain(tensors))) {
    const isReset = name.startsWith('optimizer/') && !keepsState;
    expect(values, name).toEqual(isReset ? values.map(() => 0) : (saved[name] ?? saved[name.replace('average/', '')]));
  }
});
