// A run on few photos has no validation images, so nothing can choose its whitening or its model.
import { type Group, memoryGroups } from '@circlet/collective';
import { parseRecipe } from '@circlet/recipe';
import { tensorflowEngine } from '@circlet/tensorflow';
import { testRuntime } from '@circlet/testing/runtime';
import { projectionWeights, type Weights } from '@circlet/training';
import { afterEach, beforeAll, expect, it, vi } from 'vitest';
import * as evaluation from '../src/loop/evaluation.ts';
import { saveFirstModel } from '../src/selection/first-model.ts';
import * as pretrainedWeights from '../src/selection/pretrained-weights.ts';
import { scoreStartingModel } from '../src/selection/starting-model.ts';
import { fakeTrainer } from './support/fake-trainer.ts';

beforeAll(() => void tensorflowEngine(testRuntime()));
afterEach(() => void vi.restoreAllMocks());

const recipe = parseRecipe(`name: few
model: { backbone: vit, vit: { size: tiny, patchSize: 14, pooling: class-and-middle }, inputShape: [28, 28, 3],
  width: 0.125, embeddingDimension: 48, whitening: true, initialWeights: start }
losses: [{ kind: pair-circle, gamma: 32, margin: 0.25 }]
batch: { global: 4 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1`);
const DIMENSION = 48;

/** Returns a projection that keeps the first `numKept` features. With all of them, it is untrained. */
function keeping(numKept: number): Weights {
  const matrix_DD = new Float32Array(DIMENSION * DIMENSION);
  for (let row = 0; row < numKept; row++) matrix_DD[row * DIMENSION + row] = 1;
  return projectionWeights(matrix_DD, new Float32Array(DIMENSION));
}

function runWith(projection: Weights) {
  const state = { projection };
  const trainer = {
    ...fakeTrainer(),
    snapshot: () => Promise.resolve({ step: 0, tensors: state.projection }),
    hold: () => {
      const held = [...state.projection].map(
        ([name, { shape, values }]) => [name, { shape, read: () => values }] as const,
      );
      return { step: 0, tensors: new Map(held), [Symbol.dispose]: () => undefined };
    },
    loadWeights: (weights: Weights) => void (state.projection = new Map([...state.projection, ...weights])),
  };
  const dataset = { classes: ['a', 'b'], items: [0, 0, 1, 1].map((classIndex) => ({ classIndex })) };
  const data = { validation: null, trainSample: { dataset }, test: { preparedFor: () => ({ items: [] }) } };
  const group = memoryGroups(1, { generation: 1 })[0] as Group;
  const context = { trainer, group, data, recipe, createEmbedder: () => trainer, log: expect.fail };
  const embeddings_ND = Float32Array.from({ length: 4 * DIMENSION }, (_, at) => Math.sin(at * at));
  vi.spyOn(evaluation, 'featuresOf').mockResolvedValue({ items_N: Int32Array.of(0, 1, 2, 3), embeddings_ND });
  return { state, context: context as unknown as evaluation.EvaluationContext };
}

it.each([
  ['whitens pretrained embeddings', DIMENSION, false],
  ['keeps the whitening of the model that it starts from', 3, true],
])('%s', async (_what, numKept, isKept) => {
  const { state, context } = runWith(keeping(numKept));
  expect(await saveFirstModel(context)).toBeNull();
  (isKept ? expect(state.projection) : expect(state.projection).not).toEqual(keeping(numKept));
});

it("scores a pretrained ViT by its class token alone, which is that model's embedding", async () => {
  const { state, context } = runWith(keeping(DIMENSION));
  vi.spyOn(pretrainedWeights, 'readPretrained').mockResolvedValue(new Map());
  vi.spyOn(evaluation, 'scoreFeatures').mockResolvedValue(null);
  await scoreStartingModel(context, { source: 'start', sha256: '' });
  expect(state.projection).toEqual(keeping(DIMENSION / 2));
});
