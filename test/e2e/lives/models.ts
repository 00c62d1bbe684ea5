// Opens a run and its checkpoints as models, and compares them with what the run has said. This calls the functions
// behind `--model` in the test's own process, which loads TensorFlow only once for all chains.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findModel, readEmbeddingTensors } from '@circlet/inference';
import { evaluateModel } from '@circlet/inference/evaluate';
import { parseWrittenRecipe } from '@circlet/recipe';
import { expect } from 'vitest';
import type { Place } from '../support/place.ts';
import { checkpointBits, modelBits, tensorBits } from './bits.ts';
import type { Leg } from './chains.ts';
import { type Life, recipeOf, savedCheckpoints, stateOf, stepOf } from './life.ts';

type Scores = Readonly<Record<string, number>>;

export interface Report {
  readonly steps: number;
  readonly epochs: number;
  readonly modelStep: number;
  readonly scores: Scores | null;
  readonly pretrained?: Scores;
  readonly candidates?: unknown;
}

export function reportIn(place: Place, run: string): Report | null {
  const file = join(place.path, run, 'report.json');
  return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Report) : null;
}

async function evaluated(model: string): Promise<Scores> {
  const silent = { print: () => undefined, terminal: { write: () => true }, onProgress: () => undefined };
  return (await evaluateModel({ model, labels: {}, threads: 1, ...silent })) as unknown as Scores;
}

async function openedBits(model: string): Promise<string> {
  const tensors = await readEmbeddingTensors(findModel(model));
  return tensorBits(new Map([...tensors].map(([name, { values }]) => [name, values])));
}

/** No validated checkpoint has changed, and one of them opens with the weights, the recipe and the score of its step. */
export async function expectRightCheckpoints(place: Place, life: Life, { opens = 'oldest' }: Leg): Promise<void> {
  const names = savedCheckpoints(place, life.run);
  const pathOf = (name: string): string => join(place.path, life.run, 'checkpoints', name);
  for (const name of names) {
    const { bits } = life.validations.get(stepOf(name)) ?? {};
    if (bits !== undefined) expect(checkpointBits(pathOf(name)), 'a validated checkpoint keeps its tensors').toBe(bits);
  }
  const name = names.at(opens === 'oldest' ? 0 : -1) ?? '';
  const path = pathOf(name);
  const { normalization, resize } = parseWrittenRecipe(stateOf(place, life.run, name).recipe).data;
  expect(findModel(path).recipe.data, 'a checkpoint opens with its own recipe').toMatchObject({
    normalization,
    resize,
  });
  expect(await openedBits(path), 'a checkpoint opens with its EMA').toBe(checkpointBits(path));
  const seen = life.validations.get(stepOf(name));
  if (seen?.bits === undefined || !seen.isOfTestImages) return;
  expect((await evaluated(path))['map'], 'a checkpoint has its validated score').toBeCloseTo(
    seen.scores['map'] ?? NaN,
    4,
  );
}

/** The run's model has the stated score, and is the best one that was validated, to the bit. */
export async function expectRightModel(place: Place, life: Life): Promise<void> {
  const folder = join(place.path, life.run);
  const report = reportIn(place, life.run);
  const hasEnded = life.ending === 'complete' || life.ending === 'stopped';
  if (!hasEnded && !existsSync(join(folder, 'model.safetensors'))) {
    expect(() => findModel(folder), 'a run without a model names its checkpoints').toThrow(/checkpoints/);
    return;
  }
  const { newer } = findModel(folder);
  if (newer !== undefined) {
    expect(hasEnded, 'a job that ends leaves its model').toBe(false);
    return expect(await openedBits(folder), 'a killed run has the weights of a checkpoint').toBe(checkpointBits(newer));
  }
  const { validation } = recipeOf(place, life.run);
  const { metric = 'recallAt1' } = validation;
  const bits = await openedBits(folder);
  expect(bits).toBe(modelBits(join(folder, 'model.safetensors')));
  const stated = report?.scores?.[metric];
  // `evaluate` scores all images, and no sample of them.
  const mayEvaluate = validation.maxImages?.test === undefined && stated !== undefined;
  const actual = mayEvaluate ? (await evaluated(folder))[metric] : undefined;
  if (actual !== undefined && stated !== undefined)
    expect(actual, 'evaluate gives the stated score').toBeCloseTo(stated, 4);
  if (!hasEnded || report === null) return;
  const ofPretrained = report.pretrained?.[metric];
  if (life.pretrained !== null && ofPretrained !== undefined)
    expect(ofPretrained, 'the pretrained model is the one that the run began with').toBeCloseTo(
      life.pretrained[metric] ?? NaN,
      4,
    );
  if (validation.classEvery === undefined)
    return expect(report.modelStep, 'the test images choose nothing').toBe(report.steps);
  if (report.candidates !== undefined || report.modelStep === 0) return;

  const chosen = life.validations.get(report.modelStep);
  const isLast = report.modelStep === report.steps;
  if (!isLast) expect(bits, 'the best model has the bits that were validated').toBe(chosen?.bits);
  if (!validation.bestCheckpoint) return;
  const score = chosen?.scores[metric];
  const rivals = [...life.validations.values()].filter(({ competes }) => competes);
  const best = Math.max(...rivals.map(({ scores }) => scores[metric] ?? NaN));
  // A complete run validates its last step without an event. A stopped one does not validate it.
  const unseenScore = life.ending === 'complete' || rivals.length === 0 ? Infinity : -Infinity;
  expect(score ?? unseenScore, 'no comparable validation was better').toBeGreaterThan(best - 1e-4);
}
