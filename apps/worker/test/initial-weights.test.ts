import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Group, memoryGroups } from '@circlet/collective';
import { parseRecipe } from '@circlet/recipe';
import { naming } from '@circlet/testing/matchers';
import { buildNetwork, type StateTensor, type Trainer } from '@circlet/training';
import { exportNetwork, writeWeights } from '@circlet/weights';
import { afterAll, expect, it } from 'vitest';
import { loadInitialWeights } from '../src/elastic/initial-weights.ts';
import { fakeTrainer } from './support/fake-trainer.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-initial-'));
afterAll(() => rmSync(folder, { recursive: true }));

const path = join(folder, 'backbone.safetensors');
const recipe = parseRecipe(`
name: fine-tuning
model: { backbone: iresnet, depth: 18, width: 0.125, inputShape: [16, 16, 3], embeddingDimension: 8, initialWeights: ${path} }
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`);
const network = buildNetwork(recipe.model);
const specs = [...network.parameters, ...network.buffers];

const filled = (shape: readonly number[], value: number): StateTensor => ({
  shape,
  values: new Float32Array(shape.reduce((a, b) => a * b, 1)).fill(value),
});

/** A rank whose tensors are all 0, with class weights and what the optimiser keeps. */
function rank(embeddings = Float32Array.from({ length: 4 * 8 }, (_, at) => Math.sin(at))): Trainer {
  let tensors: ReadonlyMap<string, StateTensor> = new Map(
    [
      ...specs.map(({ name, shape }) => [name, shape] as const),
      ['optimizer/momentum/conv1.weight', [3, 3, 3, 8]] as const,
      ['head.weight', [4, 8]] as const,
    ].map(([name, shape]) => [name, filled(shape, 0)]),
  );
  return {
    ...fakeTrainer(),
    embed: () => Promise.resolve(embeddings),
    snapshot: () => Promise.resolve({ step: 0, tensors }),
    loadWeights: (weights) => void (tensors = new Map([...tensors, ...weights])),
    restore(state) {
      tensors = state.tensors;
      return Promise.resolve();
    },
  };
}

it('broadcasts the weights that rank 0 reads, and leaves the other tensors unchanged', async () => {
  const theirs = new Map(specs.map(({ name, shape }, index) => [name, filled(shape, index + 1)]));
  await writeWeights(path, network, theirs, 'insightface');
  const groups = memoryGroups(2, { generation: 1 }) as [Group, Group];
  const ranks = [rank(), rank()] as const;
  const told: string[] = [];
  await Promise.all(
    ranks.map((trainer, index) =>
      loadInitialWeights(trainer, groups[index] as Group, recipe, (level, text) => told.push(`${level}: ${text}`)),
    ),
  );
  expect(told).toEqual([naming(/^note: /, specs.length, path, 'insightface')]);
  for (const trainer of ranks) {
    const { tensors } = await trainer.snapshot();
    const first = (name: string): number => tensors.get(name)?.values[0] ?? NaN;
    specs.forEach(({ name, shape }, index) => {
      expect(tensors.get(name), name).toEqual(filled(shape, index + 1));
    });
    expect([first('optimizer/momentum/conv1.weight'), first('head.weight')]).toEqual([0, 0]);
  }
});

it("warns when the file's batch norms were folded into other layers", async () => {
  const file = join(folder, 'merged.onnx');
  const theirs = new Map(specs.map(({ name, shape }, index) => [name, filled(shape, index + 1)]));
  await exportNetwork(file, network, theirs, { format: 'onnx', fold: true, version: '0.1.0', metadata: {} });
  const [group] = memoryGroups(1, { generation: 1 }) as [Group];
  const told: string[] = [];
  const merged = { ...recipe, model: { ...recipe.model, initialWeights: file } };
  await loadInitialWeights(rank(), group, merged, (level, text) => told.push(`${level}: ${text}`));
  expect(told).toEqual([naming(/^warn: /, file)]);
});

it('warns when weights for a built-in backbone give different pictures one embedding', async () => {
  await writeWeights(path, network, new Map(specs.map(({ name, shape }) => [name, filled(shape, 1)])), 'insightface');
  const [group] = memoryGroups(1, { generation: 1 }) as [Group];
  const told: string[] = [];
  const blind = rank(new Float32Array(4 * 8).fill(1));
  await loadInitialWeights(blind, group, recipe, (level, text) => told.push(`${level}: ${text}`));
  expect(told).toContainEqual(naming(/^warn: /, 'same embedding'));
});

it('reports mismatched weights on rank 0', async () => {
  const [group] = memoryGroups(1, { generation: 1 }) as [Group];
  const other = { ...recipe, model: { ...recipe.model, embeddingDimension: 16 } };
  await expect(loadInitialWeights(rank(), group, other, () => undefined)).rejects.toMatchObject({
    code: 'CIRCLET_WEIGHTS_MISMATCH',
  });
});
