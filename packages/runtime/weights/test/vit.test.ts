import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import '@tensorflow/tfjs'; // the cpu backend and the gradients
import { type Network, vit, type VitOptions } from '@circlet/backbone';
import { type NamedTensor, type TensorMap, writeSafetensors } from '@circlet/checkpoint';
import { bitsOf, pattern, plausibleTensors } from '@circlet/testing/network-values';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { matchWeights, readWeights, type WeightNames, type WeightsFile, writeWeights } from '../src/index.ts';

/** golden/vit.py writes these. */
interface GoldenCase {
  readonly title: string;
  readonly names: WeightNames;
  readonly options: VitOptions;
  readonly embeddings: readonly number[];
  /** By the library's name: the shape, the gradient's product with a pattern, and the gradient's norm. */
  readonly tensors: Readonly<Record<string, string>>;
}

const cases = JSON.parse(readFileSync(new URL('golden/vit.json', import.meta.url), 'utf8')) as readonly GoldenCase[];
const folder = mkdtempSync(join(tmpdir(), 'circlet-vit-'));
const path = join(folder, 'model.safetensors');

beforeAll(async () => {
  tf.env().set('PROD', true); // no advice to install another backend
  await tf.setBackend('cpu');
});
afterAll(() => rmSync(folder, { recursive: true }));

const small = (options: VitOptions): Network =>
  vit({ size: 'tiny', widthMultiplier: 1 / 16, patchSize: 4, ...options });
const named = (name: string, length: number): Float32Array => pattern(crc32(name) % 100_000, length);
const dot = (a: Float32Array, b: Float32Array): number => a.reduce((sum, value, at) => sum + value * b[at]!, 0);

async function fileOf({ tensors }: GoldenCase): Promise<WeightsFile> {
  const entries = Object.entries(tensors).map(([name, facts]): [string, NamedTensor] => {
    const shape = facts.split(' ')[0]!.split('x').map(Number);
    const drawn = named(name, tf.util.sizeFromShape(shape));
    const values =
      name.endsWith('weight') && shape.length > 1
        ? drawn.map((value) => value * Math.sqrt(3 / tf.util.sizeFromShape(shape.slice(1))))
        : drawn.map((value) => 0.3 * value + Number(/(weight|gamma|lambda1)$/.test(name)));
    return [name, { shape, values }];
  });
  rmSync(path, { force: true });
  await writeSafetensors(path, new Map(entries), { format: 'pt' });
  return await readWeights(path);
}

function forwardAndBackward(network: Network, tensors: TensorMap): { embeddings: Float32Array; gradients: TensorMap } {
  const names = [...tensors.keys()];
  const shape: [number, number, number, number] = [2, ...network.inputShape];
  let embeddings: Float32Array = new Float32Array();
  const gradients = tf.grads((...values: tf.Tensor[]) => {
    const parameters = Object.fromEntries(names.map((name, index) => [name, values[index]!]));
    const images = tf.tensor4d(named('images', tf.util.sizeFromShape(shape)), shape);
    const { embeddings_BD } = network.forward(images, {
      parameters,
      buffers: {},
      training: true,
      batchNorm: 'per-shard',
    });
    embeddings = embeddings_BD.dataSync<'float32'>();
    return tf.sum(tf.mul(embeddings_BD, tf.tensor(named('loss', embeddings_BD.size), embeddings_BD.shape)));
  })([...tensors.values()].map(({ shape, values }) => tf.tensor(values, [...shape])));
  return {
    embeddings,
    gradients: new Map(
      gradients.map((each, index) => [names[index]!, { shape: each.shape, values: each.dataSync<'float32'>() }]),
    ),
  };
}

describe.each(cases)('$title', (golden) => {
  it('loads by its names, gives its embeddings and gradients, and is written with its names', async () => {
    const network = small(golden.options);
    const matched = await matchWeights(await fileOf(golden), network);
    expect(matched).toMatchObject({ names: golden.names, initial: [] });
    const { embeddings, gradients } = forwardAndBackward(network, matched.tensors);
    expect(embeddings).toHaveLength(golden.embeddings.length);
    golden.embeddings.forEach((value, at) => expect(embeddings[at]).toBeCloseTo(value, 4));

    await writeWeights(path, network, gradients, golden.names);
    const written = (await readWeights(path)).tensors;
    const expected = Object.entries(golden.tensors).filter(([name]) => !name.startsWith('classifier.'));
    expect([...written.keys()].sort()).toEqual(expected.map(([name]) => name.replace(/^vit\./, '')).sort());
    for (const [name, facts] of expected) {
      const { shape, values } = written.get(name.replace(/^vit\./, ''))!;
      const [sides, product, norm] = facts.split(' ');
      expect(shape.join('x'), name).toBe(sides);
      // Writing for timm adds the class token's position embedding to the class token, and the two have the same gradient.
      const times = name === 'cls_token' ? 2 : 1;
      const tolerance = 1e-5 + 1e-3 * Number(norm);
      expect(Math.abs(Math.sqrt(dot(values, values)) / times - Number(norm)), name).toBeLessThan(tolerance);
      expect(Math.abs(dot(values, named(`d${name}`, values.length)) / times - Number(product)), name).toBeLessThan(
        tolerance,
      );
    }
  });
});

it.each(['circlet', 'transformers', 'dinov2'] as const)(
  'reads back what it wrote with the names of %s',
  async (names) => {
    const network = small({ inputShape: [8, 8, 3], pretrainedImageSize: 12, registers: 1 });
    const tensors = plausibleTensors(network);
    await writeWeights(path, network, tensors, names);
    const matched = await matchWeights(await readWeights(path), network);
    expect(matched.names).toBe(names);
    expect(bitsOf(matched.tensors)).toEqual(bitsOf(tensors));
  },
);

it.each<[VitOptions, string]>([
  [{ layerScale: false }, 'unexpected'],
  [{ registers: 4 }, 'missing'],
  [{ pretrainedImageSize: 8 }, 'shapes'],
])('refuses the weights of another ViT than %o', async (options, kind) => {
  const golden = cases[0]!;
  await expect(matchWeights(await fileOf(golden), small({ ...golden.options, ...options }))).rejects.toMatchObject({
    code: 'CIRCLET_WEIGHTS_MISMATCH',
    differences: { [kind]: expect.arrayContaining([expect.any(String)]) as unknown },
  });
});
