import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { readSafetensors } from '@circlet/checkpoint';
import { parseRecipe } from '@circlet/recipe';
import { locateRuntime, registerTfjsBackend, startRuntime } from '@circlet/tensorflow';
import { embed } from '@circlet/testing/embed';
import { temporaryFolder } from '@circlet/testing/folders';
import { usageError } from '@circlet/testing/matchers';
import { buildNetwork } from '@circlet/training/network';
import * as tf from '@tensorflow/tfjs-core';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import * as workerProgram from '../../apps/coordinator/src/cluster/processes/worker-program.ts';
import { convertWeights } from '../../apps/coordinator/src/operations/import-weights.ts';

// CIRCLET_EXPORT_PYTHON names a Python with the packages that code_bases.py lists. CIRCLET_TEST_INSIGHTFACE may name a checkout.
const { CIRCLET_EXPORT_PYTHON: python = '', CIRCLET_TEST_INSIGHTFACE: insightface } = process.env;

const RESNET18 = ['model.backbone=resnet18', 'model.embeddingDimension=512'];
const NETWORKS: [name: string, recipe: string, set: string[]][] = [
  ['torchvision', 'reid-r50', RESNET18],
  ['timm', 'reid-r50', []],
  ['transformers', 'reid-r50', []],
  ['torchreid', 'reid-r50', []],
  ['moco', 'reid-r50', [...RESNET18, 'model.lastStride=2', 'model.pooling=average']],
  ['cadene', 'paper/table5-cub-circle', []],
];
if (insightface !== undefined) {
  NETWORKS.push(['iresnet', 'face-r100', ['model.depth=18']]);
  NETWORKS.push(['mobilefacenet', 'face-r100', ['model.backbone=mobilefacenet']]);
}

describe.skipIf(python === '')('an imported network', () => {
  let folder = '';
  beforeAll(async () => {
    const made = await temporaryFolder();
    folder = made.path;
    const script = join(import.meta.dirname, 'code_bases.py');
    await promisify(execFile)(python, [script, folder, ...(insightface === undefined ? [] : [insightface])]);
    registerTfjsBackend(startRuntime({ directory: locateRuntime().directory, intraOpThreads: 1 }));
    await tf.setBackend('tensorflow');
    return () => made[Symbol.asyncDispose]();
  });

  it.each(NETWORKS)("of %s embeds pixels as that code's own forward pass does", async (name, recipe, set) => {
    // The trial on test pictures would start a worker, and changes nothing in the model.
    using _trial = vi.spyOn(workerProgram, 'runInWorker').mockResolvedValue(null);
    const { size, pixels, embeddings } = JSON.parse(readFileSync(join(folder, `${name}.json`), 'utf8')) as Record<
      'size' | 'pixels' | 'embeddings',
      number[]
    >;
    const [weights, out] = [join(folder, `${name}.pth`), join(folder, name)];
    const flags = { weights, recipe, set, out, names: 'auto', imageSize: size.join('x') };
    const dropUnused = name === 'moco';
    if (dropUnused) await expect(convertWeights(flags, vi.fn())).rejects.toThrow(usageError('--drop-unused'));
    const converted = await convertWeights({ ...flags, dropUnused }, vi.fn());

    const { model, data } = parseRecipe(readFileSync(join(out, 'recipe.yaml'), 'utf8'));
    const { mean, deviation } = data.normalization;
    const images = Float32Array.from(
      pixels,
      (value, at) => (value - mean[at % mean.length]!) / deviation[at % deviation.length]!,
    );
    const ours = embed(buildNetwork(model), (await readSafetensors(converted.model)).tensors, images);
    expect(ours).toHaveLength(embeddings.length);
    const distance = Math.hypot(...embeddings.map((value, at) => value - ours[at]!));
    expect(distance / Math.hypot(...embeddings)).toBeLessThan(1e-3);
  });
});
