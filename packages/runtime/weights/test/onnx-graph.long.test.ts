import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import '@tensorflow/tfjs'; // the cpu backend
import { iresnet, type Network, resnet50 } from '@circlet/backbone';
import { decodeTensor, onnx } from '@circlet/onnx/format';
import { embed } from '@circlet/testing/embed';
import { pattern } from '@circlet/testing/golden-values';
import { failure, naming } from '@circlet/testing/matchers';
import { plausibleTensors } from '@circlet/testing/network-values';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { exportNetwork, matchWeights, readWeights } from '../src/index.ts';
import { evaluateOnnx } from './support/evaluate-onnx.ts';

beforeAll(async () => {
  tf.env().set('PROD', true); // no advice to install another backend
  await tf.setBackend('cpu');
});

const folder = mkdtempSync(join(tmpdir(), 'circlet-graph-'));
afterAll(() => rmSync(folder, { recursive: true }));

const golden = (name: string): string => join(import.meta.dirname, 'golden', name);
const width = { widthMultiplier: 1 / 64 };
const face = iresnet({ ...width, depth: 18, inputShape: [32, 16, 3], embeddingDimension: 4 });
const person = resnet50({ ...width, inputShape: [64, 32, 3] });
const expected = JSON.parse(readFileSync(golden('embeddings.json'), 'utf8')) as Record<string, number[][]>;

function largestDifference(actual: Float32Array, wanted: readonly number[]): number {
  expect(actual).toHaveLength(wanted.length);
  return wanted.reduce((most, value, index) => Math.max(most, Math.abs(value - (actual[index] ?? NaN))), 0);
}

describe.each([
  ['iresnet18-script', face, 21],
  ['iresnet18-export', face, 22],
  ['resnet50-script', person, 53],
  ['resnet50-export', person, 53],
] as const)('%s, an ONNX file of PyTorch’s with merged norms', (name, network, merged) => {
  it("is matched by its graph and gives PyTorch's embeddings", async () => {
    const { tensors, names, numMerged } = await matchWeights(await readWeights(golden(`${name}.onnx`)), network);
    expect([names, numMerged]).toEqual(['graph', merged]);
    const images = pattern(1000, 2 * network.inputShape.reduce((a, b) => a * b, 1));
    const wanted = (expected[network.name.replace(/-width.*/, '')] as number[][]).flat();
    expect(largestDifference(embed(network, tensors, images), wanted)).toBeLessThan(1e-4);
  });
});

describe('an ONNX file', () => {
  const write = async (network: Network): Promise<string> => {
    const path = join(folder, `${network.name}.onnx`);
    const options = { format: 'onnx', fold: true, version: '0.1.0', metadata: {} } as const;
    await exportNetwork(path, network, plausibleTensors(network), options);
    return path;
  };

  it('that Circlet exported with folded batch norms can be imported again', async () => {
    const { tensors } = await matchWeights(await readWeights(await write(face)), face);
    const images = pattern(7, 2 * 32 * 16 * 3);
    const own = embed(face, plausibleTensors(face), images);
    expect(largestDifference(embed(face, tensors, images), [...own])).toBeLessThan(1e-4);
  });

  it.each([
    [
      'deeper',
      iresnet({ ...width, depth: 34, inputShape: [32, 16, 3], embeddingDimension: 4 }),
      naming(/layer\d|Conv|Add/),
    ],
    ['wider', iresnet({ widthMultiplier: 1 / 32, depth: 18, inputShape: [32, 16, 3], embeddingDimension: 4 }), naming('fc.weight', '[4, 32]', '[4, 16]', 'Gemm')], // prettier-ignore
    ['of another family', person, naming('mean', '[32]', 'Gemm')],
  ])('is rejected for a network that is %s, with the first difference', async (_, other, place) => {
    const file = await readWeights(await write(face));
    const error = (await matchWeights(file, other).catch((thrown: unknown) => thrown)) as Error;
    // The message also lists the tensors whose names or shapes differ.
    expect(error).toEqual(failure({ code: 'CIRCLET_WEIGHTS_STRUCTURE', place }, /\w\.(?:weight|bias)\b/));
  });
});

it.each([
  { name: 'ceil_mode', i: 1, type: onnx.AttributeProto.AttributeType.INT }, // as in fast-reid
  { name: 'kernel_shape', ints: [2, 2], type: onnx.AttributeProto.AttributeType.INTS },
  { name: 'strides', ints: [1, 1], type: onnx.AttributeProto.AttributeType.INTS },
])('an ONNX file whose stem pools with other $name is refused', async (changed) => {
  const { graph, ...model } = onnx.ModelProto.decode(readFileSync(golden('resnet50-script.onnx')));
  const node = (graph?.node ?? []).map((op) => {
    const others = op.attribute?.filter(({ name }) => name !== changed.name) ?? [];
    return op.opType === 'MaxPool' ? { ...op, attribute: [...others, changed] } : op;
  });
  const path = join(folder, `${changed.name}.onnx`);
  writeFileSync(path, onnx.ModelProto.encode({ ...model, graph: { ...graph, node } }).finish());
  await expect(readWeights(path).then((file) => matchWeights(file, person))).rejects.toMatchObject({
    code: 'CIRCLET_WEIGHTS_STRUCTURE',
  });
});

it.each(['Gemm', 'Identity', 'Add'])('an ONNX file whose nodes go around in circles is refused: %s', async (opType) => {
  const attribute = [{ name: 'transB', i: 1, type: onnx.AttributeProto.AttributeType.INT }];
  const node = [{ opType, name: 'round', input: ['x', 'x'], output: ['x'], attribute }];
  const initializer = [{ name: 'w', dims: [1], dataType: 1, rawData: new Uint8Array(4) }];
  const path = join(folder, 'circle.onnx');
  const graph = { node, initializer, output: [{ name: 'x' }] };
  writeFileSync(path, onnx.ModelProto.encode({ irVersion: 8, graph }).finish());
  await expect(readWeights(path).then((file) => matchWeights(file, face))).rejects.toThrow(
    failure('CIRCLET_WEIGHTS_STRUCTURE'),
  );
});

it('ResNet50 of the ONNX project, a classifier by Caffe2, gives the features of its own graph', async () => {
  const model = onnx.ModelProto.decode(readFileSync(golden('light_resnet50.onnx')));
  const { node, initializer, input, output } = model.graph as onnx.GraphProto;
  // Its weights were taken out of it, for size, and only their shapes left. Here are others, and a 32nd of the channels, for speed.
  const shapes = new Map(initializer.map(({ name, dims }) => [name ?? '', Array.from(dims ?? [], Number)]));
  for (const { opType, input: given, output: made } of node) {
    const shape = initializer.find(({ name }) => name === given?.[0]);
    if (opType === 'ConstantOfShape') shapes.set(made?.[0] ?? '', [...decodeTensor(shape ?? {}).values]);
  }
  const weights = [...shapes].map(([name, sides], key) => {
    const dims = sides.map((side) => (side < 64 ? side : Math.floor(side / 32)));
    return { name, dims, dataType: 1, rawData: new Uint8Array(caffeValues(name, dims, key + 1).buffer) };
  });
  const graph = {
    node: node.filter(({ opType }) => opType !== 'ConstantOfShape'),
    initializer: weights,
    input,
    output,
  };
  const path = join(folder, 'published.onnx');
  writeFileSync(path, onnx.ModelProto.encode({ irVersion: 3, graph }).finish());

  const network = resnet50({ widthMultiplier: 1 / 32, inputShape: [224, 224, 3], lastStride: 2, bnNeck: false });
  const { tensors, numMerged } = await matchWeights(await readWeights(path), network);
  expect([numMerged, tensors.size]).toEqual([0, 53 * 5]);

  const image_HWC = pattern(1000, 224 * 224 * 3);
  const image_CHW = image_HWC.map((_, i) => image_HWC[(i % 224 ** 2) * 3 + Math.floor(i / 224 ** 2)] ?? NaN);
  const numPooled = graph.node.findIndex(({ opType }) => opType === 'AveragePool') + 1;
  const pooled = {
    ...graph,
    node: graph.node.slice(0, numPooled),
    output: [{ name: graph.node[numPooled - 1]?.output?.[0] ?? '' }],
  };
  const wanted = evaluateOnnx(pooled, { shape: [1, 3, 224, 224], values: image_CHW }).values;
  const most = Math.max(...wanted);
  expect(most).toBeGreaterThan(0.1);
  expect(largestDifference(embed(network, tensors, image_HWC), [...wanted]) / most).toBeLessThan(1e-5);
});

/** As trained weights are, by the ends of Caffe2's names: filters, and scale, offset, mean and variance of norms. */
function caffeValues(name: string, dims: readonly number[], key: number): Float32Array<ArrayBuffer> {
  const drawn = new Float32Array(pattern(key, dims.reduce((a, b) => a * b, 1))); // prettier-ignore
  if (name.endsWith('_riv_0')) return drawn.map((v) => 1 + 0.5 * v);
  if (name.endsWith('_s_0')) return drawn.map((v) => 1 + 0.3 * v);
  if (dims.length < 2) return drawn.map((v) => 0.2 * v);
  const numIn = dims.slice(1).reduce((a, b) => a * b, 1);
  return drawn.map((v) => v * Math.sqrt(3 / numIn));
}
