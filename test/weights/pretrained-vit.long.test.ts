import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Network, vit } from '@circlet/backbone';
import type { TensorMap } from '@circlet/checkpoint';
import { HubModel } from '@circlet/storage';
import { locateRuntime, registerTfjsBackend, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { embedWithOnnxRuntime } from '@circlet/testing/onnx-runtime';
import { exportNetwork, matchWeights, readWeights } from '@circlet/weights';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { embedderOf } from './embedder.ts';

// These tests download two models from the Hugging Face Hub. golden/vit_pretrained.py wrote what transformers gives for them.
const golden = JSON.parse(
  readFileSync(new URL('../../packages/runtime/weights/test/golden/vit-pretrained.json', import.meta.url), 'utf8'),
) as Readonly<Record<string, readonly number[]>>;

const DINOV2 = 'facebook/dinov2-small';
const IMAGE_SIZE = 224 * 224 * 3;
const pixels = Uint8Array.from({ length: 2 * IMAGE_SIZE }, (_, at) => Math.floor(Math.sin(at * 0.001) * 127 + 128));
const images = Float32Array.from(pixels, (value) => (value - 127.5) / 127.5);

const folder = mkdtempSync(join(tmpdir(), 'circlet-vit-'));
const runtime = startRuntime({ directory: locateRuntime().directory, intraOpThreads: 1 });
const engine = tensorflowEngine(runtime);
beforeAll(async () => {
  registerTfjsBackend(runtime);
  await tf.setBackend('tensorflow');
});
afterAll(() => rmSync(folder, { recursive: true }));

async function pretrained(name: string, network: Network): Promise<TensorMap> {
  const path = await new HubModel(`hf://${name}`, { log: () => undefined }).fetchWeights();
  const { tensors, initial } = await matchWeights(await readWeights(path), network);
  expect(initial).toEqual([]);
  return tensors;
}

function expectGolden(name: string, embeddings: Float32Array): void {
  const expected = golden[name]!;
  expect(embeddings).toHaveLength(8 * expected.length);
  expected.forEach((value, at) => expect(embeddings[8 * at]).toBeCloseTo(value, 3));
}

it.each([
  [DINOV2, vit()],
  ['google/vit-base-patch16-224', vit({ size: 'base', patchSize: 16, layerScale: false, layerNormEpsilon: 1e-12 })],
])('the compiled graph of %s gives the class token of transformers', async (name, network) => {
  const tensors = [...(await pretrained(name, network))];
  using program = engine.compile({
    name: network.name,
    precision: 'fp32',
    ports: false,
    cancellable: false,
    variables: {},
    inputs: {
      images: { shape: [2, ...network.inputShape], dtype: 'float32' },
      ...Object.fromEntries(tensors.map(([key, { shape }]) => [key, { shape, dtype: 'float32' } as const])),
    },
    body: ({ inputs: { images: given, ...parameters } }) => ({
      embeddings: network.forward(given as tf.Tensor4D, {
        parameters,
        buffers: {},
        training: false,
        batchNorm: 'per-shard',
      }).embeddings_BD,
    }),
  });
  const { embeddings } = await program.run({
    images,
    ...Object.fromEntries(tensors.map(([key, { values }]) => [key, values])),
  });
  expectGolden(name, (await embeddings!.read()) as Float32Array);
});

it('the exports of DINOv2 give that class token in ONNX Runtime and in @circlet/embedder', async () => {
  const network = vit();
  const tensors = await pretrained(DINOV2, network);
  const metadata = {
    'circlet.mean': '127.5',
    'circlet.deviation': '127.5',
    'circlet.kernel': 'pil-bilinear',
    'circlet.fit': 'fill',
  };
  for (const format of ['onnx', 'tfjs'] as const) {
    await exportNetwork(join(folder, format), network, tensors, { format, fold: false, version: '0.1.0', metadata });
  }
  const { values } = await embedWithOnnxRuntime(readFileSync(join(folder, 'onnx')), images, network.inputShape);
  expectGolden(DINOV2, values);

  const embedder = await embedderOf(join(folder, 'tfjs'));
  const rgba = Uint8ClampedArray.from({ length: 224 * 224 * 4 }, (_, at) =>
    at % 4 === 3 ? 255 : pixels[at - Math.floor(at / 4)]!,
  );
  const [embedding] = await embedder.embed([{ data: rgba, width: 224, height: 224 }]);
  embedder.dispose();
  const first = values.subarray(0, network.embeddingDimension);
  const length = Math.hypot(...first);
  first.forEach((value, at) => expect(embedding![at]).toBeCloseTo(value / length, 4));
});
