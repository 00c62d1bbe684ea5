import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { runFolderClient, runFolderServer, type TensorMap, writeSafetensors } from '@circlet/checkpoint';
import { numElements } from '@circlet/common';
import { parseRecipe } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { naming } from '@circlet/testing/matchers';
import { buildNetwork } from '@circlet/training';
import { expect, it } from 'vitest';
import { readPretrained, recordPretrained, resumedPretrained } from '../src/selection/pretrained-weights.ts';

it("knows the pretrained weights by their hash, on a rank 0 without the coordinator's disk", async () => {
  await using folder = await temporaryFolder();
  const [source, run] = [join(folder.path, 'weights.safetensors'), join(folder.path, 'run')];
  const recipe = parseRecipe(`
name: fine-tuning
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [16, 16, 3], embeddingDimension: 8, initialWeights: ${source} }
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
validation: { keepPretrained: true }
epochs: 1
`);
  const { parameters, buffers } = buildNetwork(recipe.model);
  const writeSource = async (value: number): Promise<TensorMap> => {
    const filled = (shape: readonly number[]) => ({ shape, values: new Float32Array(numElements(shape)).fill(value) });
    const tensors = new Map([...parameters, ...buffers].map(({ name, shape }) => [name, filled(shape)]));
    rmSync(source, { force: true });
    await writeSafetensors(source, tensors, { format: 'circlet' });
    return tensors;
  };
  mkdirSync(run);
  const { answer } = runFolderServer({ runDirectory: run, resumePath: '' });
  const logged: string[] = [];
  const context = {
    recipe,
    runFolder: runFolderClient(join(folder.path, 'not on this host'), answer),
    log: (_level: string, text: string) => void logged.push(text),
    signal: new AbortController().signal,
  };
  const recorded = await recordPretrained(context, source, await writeSource(1));
  const firstValue = async () => (await readPretrained(context, recorded)).get('conv1.weight')?.values[0];

  await writeSource(2);
  expect(await firstValue()).toBe(1);
  rmSync(join(run, 'pretrained'), { recursive: true });
  await expect(firstValue()).rejects.toThrow(/no longer holds/);
  expect(await resumedPretrained(context, recorded, source)).toEqual(recorded);
  expect(logged).toEqual([naming(source)]);

  // Once the file is restored, a resume copies it again.
  await writeSource(1);
  expect(await resumedPretrained(context, recorded, source)).toEqual(recorded);
  rmSync(source);
  expect(await firstValue()).toBe(1);
});
