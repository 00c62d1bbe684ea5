import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import '@tensorflow/tfjs'; // the cpu backend
import { readModelThreshold, writeModelThreshold, writeSafetensors } from '@circlet/checkpoint';
import { type Threshold, thresholdMetadata } from '@circlet/common/threshold';
import { parseRecipe } from '@circlet/recipe';
import { buildNetwork } from '@circlet/training/network';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { exportModel } from '../../apps/coordinator/src/cli/commands/export.ts';
import { importWeights } from '../../apps/coordinator/src/cli/commands/import.ts';
import { pytorchTensors } from '../../packages/runtime/weights/test/support/pytorch-tensors.ts';
import { embedderOf } from './embedder.ts';

const RECIPE = `
name: imported
model: { backbone: resnet18, width: 0.0625, inputShape: [32, 32, 3], embeddingDimension: 32 }
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`;

const THRESHOLD: Threshold = {
  value: 0.4,
  falseAcceptRate: 0.04,
  falseRejectRate: 0.05,
  samePairs: 200,
  differentPairs: 2_000,
  crossValidated: true,
  method: '',
  stricter: [{ targetFalseAcceptRate: 0.01, value: 0.6, falseAcceptRate: 0.011, falseRejectRate: 0.2 }],
  warnings: [],
};

const root = mkdtempSync(join(tmpdir(), 'circlet-threshold-'));
const at = (...names: string[]): string => join(root, ...names);
const printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
const importAs = (out: string, weights: string, set: string[] = []): Promise<number> =>
  importWeights({ weights: at(weights), recipe: at('recipe.yaml'), out: at(out), names: 'auto', set });
const exportAs = (out: string, format: string): Promise<number> =>
  exportModel({ model: at('original'), format, out: at(out) });

beforeAll(async () => {
  tf.env().set('PROD', true); // no advice to install another backend
  await tf.setBackend('cpu');
  writeFileSync(at('recipe.yaml'), RECIPE);
  const tensors = pytorchTensors(buildNetwork(parseRecipe(RECIPE).model), 'torchvision');
  await writeSafetensors(at('torch'), tensors, { format: 'pt' });
  await writeSafetensors(at('trunk'), tensors, { format: 'pt', ...thresholdMetadata(THRESHOLD) });
  await importAs('original', 'torch');
  await writeModelThreshold(at('original', 'model.safetensors'), THRESHOLD);
  await exportAs('exported', 'safetensors');
  await exportAs('exported.onnx', 'onnx');
});

afterAll(() => {
  printed.mockRestore();
  rmSync(root, { recursive: true });
});

it.each([
  ['kept-of-model', 'original', [], THRESHOLD],
  ['kept-of-export', 'exported', [], THRESHOLD],
  ['kept-of-onnx', 'exported.onnx', [], THRESHOLD],
  ['other-preprocessing', 'exported', ['data.resize.cropFraction=0.5'], null],
  ['new-neck', 'trunk', [], null],
])('imports a threshold only with the embeddings that it was calibrated on: %s', async (out, weights, set, kept) => {
  await importAs(out, weights, set);
  expect(readModelThreshold(at(out, 'model.safetensors'))).toEqual(kept);
});

it('gives the embedder the threshold of the exported model', async () => {
  await exportAs('tfjs', 'tfjs');
  const embedder = await embedderOf(at('tfjs'));
  expect(embedder.threshold).toEqual(THRESHOLD);
  embedder.dispose();
});
