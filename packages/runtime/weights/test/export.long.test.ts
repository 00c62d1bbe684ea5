import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import '@tensorflow/tfjs'; // the cpu backend
import {
  abe,
  bier,
  bnInception,
  hdc,
  iresnet,
  mgn,
  mobileFaceNet,
  type Network,
  pcb,
  resnet18,
  resnet50,
  vit,
  withProjection,
} from '@circlet/backbone';
import { firstInTest } from '@circlet/testing/cases';
import { embed } from '@circlet/testing/embed';
import { pattern, plausibleTensors } from '@circlet/testing/network-values';
import { embedWithOnnxRuntime } from '@circlet/testing/onnx-runtime';
import { loadGraphModel } from '@tensorflow/tfjs';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { exportNetwork } from '../src/index.ts';
import { foldBatchNorms } from '../src/graph/fold-batch-norms.ts';
import { inOrder } from '../src/graph/graph.ts';
import { recordNetwork } from '../src/graph/record-network.ts';
import { encodeOnnx } from '../src/onnx/write-onnx.ts';

beforeAll(async () => {
  tf.env().set('PROD', true); // no advice to install another backend
  await tf.setBackend('cpu');
});

const folder = mkdtempSync(join(tmpdir(), 'circlet-export-'));
afterAll(() => rmSync(folder, { recursive: true }));

const BATCH = 2;

const networks: readonly (readonly [string, Network, number])[] = [
  ['iresnet18', iresnet({ depth: 18, widthMultiplier: 0.125, embeddingDimension: 16, inputShape: [32, 16, 3] }), 8],
  ['vit', vit({ size: 'tiny', widthMultiplier: 0.0625, patchSize: 4, inputShape: [12, 8, 3], pretrainedImageSize: 20, registers: 2, pooling: 'class-and-mean' }), 0],
  ['resnet50 for re-ID', resnet50({ widthMultiplier: 0.125, inputShape: [64, 32, 3] }), 1],
  [
    'resnet50 for retrieval',
    resnet50({ widthMultiplier: 0.125, inputShape: [32, 32, 1], lastStride: 2, bnNeck: false, embeddingDimension: 24, pooling: 'gem-learned' }),
    0,
  ],
  ['resnet18', resnet18({ widthMultiplier: 0.0625, inputShape: [32, 16, 3] }), 1],
  ['mobilefacenet', mobileFaceNet({ inputShape: [32, 16, 3], embeddingDimension: 16 }), 0],
  ['bn-inception', bnInception({ widthMultiplier: 0.125, inputShape: [64, 35, 3], embeddingDimension: 24 }), 0],
  ['abe', abe({ widthMultiplier: 0.0625, inputShape: [32, 32, 3], embeddingDimension: 32 }), 0],
  ['hdc', hdc({ widthMultiplier: 0.0625, inputShape: [32, 32, 3], embeddingDimension: 24 }), 0],
  ['bier', bier({ widthMultiplier: 0.0625, inputShape: [32, 32, 3], embeddingDimension: 32 }), 0],
  ['mgn', mgn({ widthMultiplier: 0.125, inputShape: [96, 32, 3], embeddingDimension: 32 }), 0],
  ['pcb', pcb({ widthMultiplier: 0.125, inputShape: [96, 32, 3], embeddingDimension: 24 }), 0],
  ['whitened vit', withProjection(vit({ size: 'tiny', widthMultiplier: 0.0625, patchSize: 4, inputShape: [12, 8, 3], pretrainedImageSize: 20, pooling: 'class-and-middle' }), { trainable: false }), 0],
]; // prettier-ignore

describe.each(firstInTest(3, networks))('%s', (_, network, numNorms) => {
  const tensors = plausibleTensors(network);
  const images = pattern(99, BATCH * network.inputShape.reduce((a, b) => a * b, 1));
  let expected: Float32Array;
  beforeAll(() => {
    expected = embed(network, tensors, images);
  });

  it.each([false, true])('gives the same embeddings in ONNX Runtime, norms folded: %s', async (isFolded) => {
    const recorded = await recordNetwork(network, tensors);
    const graph = isFolded ? foldBatchNorms(recorded) : recorded;
    const norms = inOrder(graph).flatMap((value) =>
      value.kind === 'computed' && value.op.kind === 'batchNorm' ? [value.op.scale.name] : [],
    );
    expect(new Set(norms).size).toBe(isFolded ? numNorms : network.buffers.length / 2);
    const bytes = encodeOnnx(graph, { version: '0.1.0', metadata: { 'circlet.mean': '127.5' } });
    const { shape, values } = await embedWithOnnxRuntime(bytes, images, network.inputShape);
    expect(shape).toEqual([BATCH, network.embeddingDimension]);
    expectNear(values, expected);
  });

  it.each([false, true])('gives the same embeddings as a graph model of tfjs, norms folded: %s', async (isFolded) => {
    const options = { format: 'tfjs', fold: isFolded, version: '0.1.0', metadata: {} } as const;
    const path = join(folder, `${network.name}-${network.embeddingDimension}-${isFolded}`);
    await exportNetwork(path, network, tensors, options);
    const model = await loadGraphModel(fromFolder(path));
    const given = tf.tensor4d(images, [BATCH, ...network.inputShape] as [number, number, number, number]);
    const embeddings = model.predict(given) as tf.Tensor;
    expect(embeddings.shape).toEqual([BATCH, network.embeddingDimension]);
    expectNear(embeddings.dataSync<'float32'>(), expected);
    tf.dispose([given, embeddings]);
    model.dispose();
  });
});

/** What model.json has, as far as it is needed here. */
interface GraphModelFile {
  readonly modelTopology: object;
  readonly signature: object;
  readonly weightsManifest: [{ readonly paths: string[]; readonly weights: tf.io.WeightsManifestEntry[] }];
}

/** What a browser would fetch. */
function fromFolder(path: string): tf.io.IOHandler {
  return {
    load() {
      const model = JSON.parse(readFileSync(join(path, 'model.json'), 'utf8')) as GraphModelFile;
      const [{ paths, weights }] = model.weightsManifest;
      const data = Buffer.concat(paths.map((file) => readFileSync(join(path, file))));
      const { modelTopology, signature } = model;
      return Promise.resolve({
        modelTopology,
        signature,
        weightSpecs: weights,
        weightData: new Uint8Array(data).buffer,
      });
    },
  };
}

/** To 1e-4 of the largest. */
function expectNear(actual: Float32Array, expected: Float32Array): void {
  const scale = expected.reduce((most, value) => Math.max(most, Math.abs(value)), 0);
  const worst = expected.reduce((most, value, i) => Math.max(most, Math.abs(value - (actual[i] ?? NaN))), 0);
  expect(scale).toBeGreaterThan(0.1);
  expect(worst).toBeLessThan(1e-4 * scale);
}
