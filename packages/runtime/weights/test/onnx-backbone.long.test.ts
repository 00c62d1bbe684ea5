import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import '@tensorflow/tfjs'; // the cpu backend
import { type Network, resnet18, vit, withLinearProbe, withProjection } from '@circlet/backbone';
import { readSafetensors, type TensorMap } from '@circlet/checkpoint';
import { numElements } from '@circlet/common';
import { embed } from '@circlet/testing/embed';
import { failure } from '@circlet/testing/matchers';
import { bitsOf, pattern, plausibleTensors } from '@circlet/testing/network-values';
import { embedWithOnnxRuntime } from '@circlet/testing/onnx-runtime';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { exportNetwork, matchWeights, onnxBackbone, packBackbone, readOnnxModel } from '../src/index.ts';
import { readWeights, writeStateDict } from '../src/index.ts';
import type { OnnxBackboneOptions } from '../src/onnx/stored-backbone.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-onnx-backbone-'));
beforeAll(() => tf.setBackend('cpu'));
afterAll(() => rmSync(folder, { recursive: true }));

const golden = (name: string): string => join(import.meta.dirname, 'golden/imported', name);
const inputShape = [12, 8, 3] as const;
const images = pattern(1, 2 * 12 * 8 * 3);
const near = (values: Float32Array): unknown[] => Array.from(values, (value): unknown => expect.closeTo(value, 4));

/** Builds the network from what a recipe stores, as a worker does, and loads the file's weights. */
async function imported(path: string, options: Partial<OnnxBackboneOptions> = {}) {
  const file = await readOnnxModel(path);
  const { graph, output } = packBackbone(file, { inputShape, ...options });
  const backbone = onnxBackbone(graph, { inputShape, ...options, output });
  const network = file.hasProjection ? withProjection(backbone, { trainable: false }) : backbone;
  return { backbone, network, tensors: (await matchWeights(await readWeights(path), network)).tensors };
}

/** Exports a network, and checks that ONNX Runtime and Circlet's own import compute its embeddings from the file. */
async function expectRoundTrip(network: Network, tensors: TensorMap, fold = false): Promise<Network> {
  const { inputShape } = network;
  const [path, images] = [join(folder, 'exported.onnx'), pattern(2, 2 * numElements(inputShape))];
  await exportNetwork(path, network, tensors, { format: 'onnx', fold, version: '1', metadata: {} });
  const expected = near(embed(network, tensors, images));
  expect([...(await embedWithOnnxRuntime(readFileSync(path), images, inputShape)).values]).toEqual(expected);
  const again = await imported(path, { inputShape, output: 'embeddings' });
  expect([...embed(again.network, again.tensors, images)]).toEqual(expected);
  return again.network;
}

describe('a network from an ONNX file', () => {
  it.each(['dynamo', 'script', 'folded'])('computes what ONNX Runtime does, from the %s export', async (name) => {
    const path = golden(`${name}.onnx`);
    const { network, tensors } = await imported(path, { output: (await readOnnxModel(path)).graph.outputs[0] });
    const { values } = await embedWithOnnxRuntime(readFileSync(golden('script.onnx')), images, inputShape, 'first');
    expect([...embed(network, tensors, images)]).toEqual(near(values));
    await expectRoundTrip(network, tensors);
  });

  it('trains the parameters, but neither a buffer nor the classifier that is cut off', async () => {
    const { network } = await imported(golden('dynamo.onnx'));
    expect(network.embeddingDimension).toBe(6);
    expect(network.parameters.flatMap(({ name, trainable }) => (trainable ? [name] : [])).sort()).toEqual([
      ...['bn.bias', 'bn.weight', 'conv.weight', 'mix.bias', 'mix.weight', 'norm.bias', 'norm.weight'],
    ]);
  });

  it.each(['dynamo', 'script'])("gives PyTorch's state_dict back from the %s export, and reads it", async (name) => {
    const { backbone, tensors } = await imported(golden(`${name}.onnx`));
    const path = join(folder, `${name}.safetensors`);
    await writeStateDict(path, backbone, tensors, {});
    const original = new Map((await readWeights(golden('state.safetensors'))).tensors);
    original.delete('bn.num_batches_tracked');
    expect(bitsOf((await readSafetensors(path)).tensors)).toEqual(bitsOf(original));
    expect(bitsOf((await matchWeights(await readWeights(path), backbone)).tensors)).toEqual(bitsOf(tensors));
  });

  it('refuses a state_dict that would hold folded batch norms', async () => {
    const { backbone, tensors } = await imported(golden('folded.onnx'));
    await expect(writeStateDict(join(folder, 'folded.safetensors'), backbone, tensors, {})).rejects.toEqual(
      failure('CIRCLET_WEIGHTS_UNSUPPORTED', '--format=onnx'),
    );
  });

  it('is exported with other weights, its pooling, a new layer and a probe', async () => {
    const { graph } = await readOnnxModel(golden('script.onnx'));
    const output = graph.nodes.find(({ opType }) => opType === 'BatchNormalization')?.outputs[0];
    const network = withLinearProbe(
      (await imported(golden('script.onnx'), { output, embeddingDimension: 7 })).backbone,
    );
    expect((await expectRoundTrip(network, plausibleTensors(network))).projection).toBeDefined();
  });
});

describe("Circlet's own exports", () => {
  const tinyVit = vit({
    ...({ size: 'tiny', widthMultiplier: 0.0625, patchSize: 4, pretrainedImageSize: 20 } as const),
    ...({ inputShape, pooling: 'class-and-middle' } as const),
  });
  const tinyResNet = resnet18({ widthMultiplier: 0.0625, inputShape: [16, 16, 3], embeddingDimension: 10 });

  it.each([
    ['a whitened ViT', withProjection(tinyVit, { trainable: false }), false],
    ['a folded ResNet with a probe', withLinearProbe(tinyResNet), true],
  ])('are read back: %s', async (_, network, fold) => {
    expect((await expectRoundTrip(network, plausibleTensors(network), fold)).projection).toBeDefined();
  });
});

describe('an untrusted graph', () => {
  it('is refused if its fields would fill the memory', async () => {
    const path = join(folder, 'fields.onnx');
    // The graph has one initializer, whose packed int64_data has 2^23 values.
    const header = [0x08, 7, 0x3a, 0x8a, 0x80, 0x80, 0x04, 0x2a, 0x85, 0x80, 0x80, 0x04, 0x3a, 0x80, 0x80, 0x80, 0x04];
    writeFileSync(path, Buffer.concat([Buffer.from(header), Buffer.alloc(2 ** 23)]));
    await expect(readOnnxModel(path)).rejects.toEqual(failure('CIRCLET_WEIGHTS_FORMAT', 2 ** 22));
  });

  it('is refused if the recipe has damaged it', () => {
    expect(() => onnxBackbone('AAAA', { inputShape })).toThrow(failure('CIRCLET_WEIGHTS_FORMAT', 'model.onnx.graph'));
  });
});
