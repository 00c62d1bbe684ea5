import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheFolder } from '@circlet/common';
import { initialBuffers, initialParameters } from '@circlet/backbone';
import { onnxNetwork } from '@circlet/backbone/onnx';
import { type NamedTensor, readSafetensors } from '@circlet/checkpoint';
import { readOnnxModel } from '@circlet/weights';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { type HostTensor, mapValues, runCompiled } from './support.ts';

// CIRCLET_EXPORT_PYTHON names a Python with the packages that export_models.py lists.

const python = process.env['CIRCLET_EXPORT_PYTHON'] ?? '';
const script = join(import.meta.dirname, 'export_models.py');
const scriptHash = createHash('sha256').update(readFileSync(script)).digest('hex').slice(0, 16);
const folder = join(cacheFolder(), 'onnx-test-models', scriptHash);
const EXPORT_DEADLINE_MS = 3_600_000;

/** Exporting takes minutes, so the models stay in the cache until the script changes. It adds those that are missing. */
async function exportModels(): Promise<string[]> {
  const env = { ...process.env, ORT_DISABLE_TELEMETRY: '1', HF_HUB_OFFLINE: '1' };
  await promisify(execFile)(python, [script, folder], { env, timeout: EXPORT_DEADLINE_MS, maxBuffer: Infinity });
  return readdirSync(folder).filter((file) => /\.(script|dynamo).*\.onnx$/.test(file));
}

const files = python === '' ? [] : await exportModels();

function largestError(actual: ArrayLike<number>, expected: ArrayLike<number>): number {
  expect(actual.length).toBe(expected.length);
  return Array.from(expected).reduce(
    (most, value, index) => Math.max(most, Math.abs(value - (actual[index] ?? NaN))),
    0,
  );
}

const largest = (values: Float32Array): number => values.reduce((most, value) => Math.max(most, Math.abs(value)), 0);

it('exports the models', ({ skip }) => {
  skip(python === '', 'CIRCLET_EXPORT_PYTHON is not set');
  expect(files).not.toEqual([]);
});

it.each(files)('%s gives the outputs of ONNX Runtime and the gradients of PyTorch', async (file) => {
  const [model, kind = ''] = file.split('.');
  const { tensors } = await readSafetensors(join(folder, `${model}.safetensors`));
  const reference = (name: string): NamedTensor => tensors.get(name) ?? expect.fail(`PyTorch has no ${name}`);
  const { graph } = await readOnnxModel(join(folder, file));
  const [, channels = 0, height = 0, width = 0] = reference('images').shape;
  const network = onnxNetwork(graph, { inputShape: [height, width, channels], output: graph.outputs[0] });

  // The default exports fold batch norms and transposes into the weights, which then have no counterpart in PyTorch.
  const keepsNames = kind.endsWith('-names');
  const trained = network.parameters.filter(({ trainable }) => trainable).map(({ name }) => name);
  const compared = trained.filter((name) => {
    const [given, original] = [graph.initializers.get(name), tensors.get(`weight/${name}`)];
    return given !== undefined && original?.values.every((value, index) => value === given.values[index]);
  });
  if (keepsNames) {
    const all = [...tensors.keys()].flatMap((key) => /^eval\/(?!images$)(.*)/.exec(key)?.[1] ?? []);
    expect.soft(trained.toSorted(), 'the trained parameters').toEqual(all.toSorted());
  }

  const values = new Map([...initialParameters(network, 0), ...initialBuffers(network)]);
  const inputs: Record<string, HostTensor> = {
    images: { ...reference('images'), dtype: 'float32' },
    cotangent: { ...reference('cotangent'), dtype: 'float32' },
  };
  for (const { name, shape } of [...network.parameters, ...network.buffers]) {
    inputs[name] = { shape, dtype: 'float32', values: values.get(name) as Float32Array };
  }
  const sources = ['images', ...compared];
  const modes = keepsNames && network.buffers.length > 0 ? ['eval', 'train'] : ['eval'];
  const [results = {}] = await runCompiled([inputs], (given) => {
    const outputs: Record<string, tf.Tensor> = {};
    for (const mode of modes) {
      const context = {
        parameters: given,
        buffers: given,
        training: mode === 'train',
        batchNorm: 'per-shard',
      } as const;
      const embed = (images_BCHW: tf.Tensor): tf.Tensor =>
        network.forward(tf.transpose(images_BCHW as tf.Tensor4D, [0, 2, 3, 1]), context).embeddings_BD;
      const { value, grads } = tf.valueAndGrads(embed)(
        sources.map((name) => given[name] as tf.Tensor),
        given['cotangent'],
      );
      outputs[mode] = value;
      sources.forEach((name, index) => (outputs[`${mode}/${name}`] = grads[index] as tf.Tensor));
    }
    return outputs;
  });

  const found = mapValues(results, (result) => result.values as Float32Array);
  const outputError = largestError(found['eval'] ?? [], reference(`output/${kind}`).values);
  const gradientErrors = modes.flatMap((mode) => {
    // Some gradients are 0 but for rounding, such as that of a bias before a batch norm.
    const floor = 0.01 * Math.max(...sources.map((name) => largest(reference(`${mode}/${name}`).values)));
    return sources.map((name) => {
      const [actual = new Float32Array(), expected] = [found[`${mode}/${name}`], reference(`${mode}/${name}`).values];
      const error = largestError(name === 'images' ? actual : network.toOnnx(name, actual), expected);
      return { name: `${mode}/${name}`, error: error / Math.max(largest(expected), name === 'images' ? 0 : floor) };
    });
  });
  const worst = Math.max(...gradientErrors.map(({ error }) => error));
  console.info(
    `${file}: outputs ${outputError.toExponential(1)}, ${sources.length} gradients ${worst.toExponential(1)}`,
  );
  expect(outputError).toBeLessThan(1e-4);
  expect(gradientErrors.filter(({ error }) => !(error < 1e-3))).toEqual([]);
});
