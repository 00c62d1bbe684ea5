import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readModelMetadata, writeSafetensors } from '@circlet/checkpoint';
import { formatRecipe, parseRecipe } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { usageError } from '@circlet/testing/matchers';
import { buildNetwork } from '@circlet/training/network';
import { expect, it, vi } from 'vitest';
import { exportModel } from '../../apps/coordinator/src/cli/commands/export.ts';
import * as workerProgram from '../../apps/coordinator/src/cluster/processes/worker-program.ts';
import { convertWeights } from '../../apps/coordinator/src/operations/import-weights.ts';
import { pytorchTensors } from '../../packages/runtime/weights/test/support/pytorch-tensors.ts';

const recipeWith = (keys: string): string => `
name: small
model: { backbone: resnet18, width: 0.125, inputShape: [48, 32, 3], embeddingDimension: 64, ${keys} }
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`;

it('states what an export needs, and imports it into no other network', async () => {
  await using folder = await temporaryFolder();
  using printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const at = (name: string): string => join(folder.path, name);
  const recipe = parseRecipe(recipeWith('lastStride: 1, stemPool: ceil'));
  const { parameters, buffers } = buildNetwork(recipe.model);
  const tensors = [...parameters, ...buffers].map(
    ({ name, shape }) => [name, { shape, values: new Float32Array(shape.reduce((a, b) => a * b, 1)) }] as const,
  );
  writeFileSync(at('recipe.yaml'), formatRecipe(recipe));
  await writeSafetensors(at('model.safetensors'), new Map(tensors), { format: 'circlet' });

  const weights = at('out.safetensors');
  await exportModel({ model: folder.path, format: 'safetensors', names: 'torchvision', out: weights });
  expect(readModelMetadata(weights)).toMatchObject({
    'circlet.model.inputShape': '[48,32,3]',
    'circlet.model.lastStride': '1',
    'circlet.model.stemPool': 'ceil',
    'circlet.model.pooling': 'average',
  });
  expect(printed.mock.calls.join()).toMatch(/lastStride 1, stemPool ceil.*bottleneck/s);

  writeFileSync(at('other.yaml'), recipeWith('lastStride: 2, stemPool: ceil'));
  const flags = { weights, recipe: at('other.yaml'), out: at('imported'), names: 'auto' };
  await expect(convertWeights(flags, vi.fn())).rejects.toThrow(usageError('--set=model.lastStride=1'));
});

it("takes a code base's settings, and drops a head only on request", async () => {
  // The trial on test pictures would start a worker, and changes nothing in the model.
  using _trial = vi.spyOn(workerProgram, 'runInWorker').mockResolvedValue(null);
  await using folder = await temporaryFolder();
  const at = (name: string): string => join(folder.path, name);
  writeFileSync(at('small.yaml'), recipeWith('lastStride: 1'));
  const network = buildNetwork(parseRecipe(recipeWith('lastStride: 1')).model);
  const head = ['head.0', 'head.2'].map(
    (layer) => [`${layer}.weight`, { shape: [64, 64], values: new Float32Array(64 * 64) }] as const,
  );
  await writeSafetensors(at('theirs'), new Map([...pytorchTensors(network, 'fast-reid'), ...head]), {});
  const flags = { weights: at('theirs'), recipe: at('small.yaml'), out: at('imported'), names: 'auto' };
  await expect(convertWeights(flags, vi.fn())).rejects.toThrow(usageError('head.0.weight', '--drop-unused'));
  const { description } = await convertWeights({ ...flags, dropUnused: true }, vi.fn());
  expect(description).toContain('does not use head.0.weight');
  expect(parseRecipe(readFileSync(at('imported/recipe.yaml'), 'utf8')).model.stemPool).toBe('ceil');
});
