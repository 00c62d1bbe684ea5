import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fromLayersModel, type Network, nn } from '@circlet/backbone';
import { embed } from '@circlet/testing/embed';
import { pattern, plausibleTensors } from '@circlet/testing/network-values';
import { attention, DIMENSION, networkOf, rearranged, SIDE } from '@circlet/testing/plugin-networks';
import * as tf from '@tensorflow/tfjs';
import * as ort from 'onnxruntime-web';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { exportNetwork } from '../src/index.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-export-'));
const BATCH = 2;
const { layers } = tf;

beforeAll(async () => {
  tf.env().set('PROD', true);
  await tf.setBackend('cpu');
  ort.env.wasm.numThreads = 1;
  ort.env.logLevel = 'error';
});
afterAll(() => rmSync(folder, { recursive: true }));

// It has as many channels as the map has columns, so that a broadcast along the wrong axis would not fail by its shape.
const conv = (): nn.Module => nn.conv2d({ inChannels: 3, outChannels: SIDE, kernelSize: 3 });
const between = (middle: nn.ModuleLike): nn.Module =>
  nn.sequential(conv(), middle, nn.globalPool(), nn.linear(SIDE, DIMENSION));

function modules(): nn.Module {
  const gated = nn.module(
    { pool: nn.globalPool('maximum'), fc: nn.linear(SIDE, SIDE), gain: nn.parameter([SIDE], 1) },
    (x, { pool, fc, gain }) => tf.mul(tf.mul(x, gain), tf.reshape(tf.sigmoid(fc(pool(x))), [-1, 1, 1, SIDE])),
  );
  const gelu = (x: tf.Tensor): tf.Tensor => x.mul(tf.erf(x.div(Math.SQRT2)).add(1)).mul(0.5);
  return nn.sequential(
    conv(),
    nn.batchNorm(SIDE),
    nn.residual(gated),
    gelu,
    nn.maxPool2d({ kernelSize: 3, stride: 2, padding: 1 }),
    nn.prelu(SIDE),
    nn.flatten(),
    nn.dropout(0.5),
    nn.linear(16 * SIDE, DIMENSION),
    (x) => tf.mul(tf.sub(x, 0.1), tf.rsqrt(tf.sum(tf.square(x), 1, true))),
  );
}

function layersModel(): Network {
  const images = tf.input({ shape: [SIDE, SIDE, 3] });
  const chain = (x: unknown, ...steps: tf.layers.Layer[]): tf.SymbolicTensor =>
    steps.reduce((value, layer) => layer.apply(value) as tf.SymbolicTensor, x as tf.SymbolicTensor);
  const stem = chain(
    images,
    layers.zeroPadding2d({
      padding: [
        [0, 1],
        [0, 1],
      ],
    }),
    layers.depthwiseConv2d({ kernelSize: 2, depthMultiplier: 2 }),
    layers.batchNormalization(),
    layers.reLU({ maxValue: 6 }),
  );
  const block = chain(
    stem,
    layers.separableConv2d({ filters: 6, kernelSize: 3, padding: 'same', activation: 'tanh' }),
    layers.leakyReLU(),
    layers.conv2d({ filters: 6, kernelSize: 3, padding: 'same', dilationRate: 2 }),
    layers.layerNormalization(),
  );
  const sum = chain([stem, block], layers.add(), layers.maxPooling2d({ poolSize: 3, strides: 2, padding: 'same' }));
  const pooled = [
    chain(
      sum,
      layers.conv2d({ filters: 4, kernelSize: 3, strides: 2, padding: 'same', activation: 'elu' }),
      layers.flatten(),
    ),
    chain(sum, layers.averagePooling2d({ poolSize: 2 }), layers.globalMaxPooling2d({})),
  ];
  const outputs = chain(pooled, layers.concatenate(), layers.dense({ units: DIMENSION }), layers.batchNormalization());
  return fromLayersModel(tf.model({ inputs: images, outputs }));
}

const options = { version: '0.1.0', metadata: {} };

describe("the export of a plugin's backbone", () => {
  it.each([
    ['nn layers', modules, false],
    ['attention', attention, false],
    ['ops on the axes of maps', rearranged, false],
    ['a layers model', layersModel, false],
    ['a folded layers model', layersModel, true],
  ])('of %s gives its embeddings in ONNX Runtime and in tfjs', async (name, build, fold) => {
    const network = networkOf(build);
    const tensors = plausibleTensors(network);
    const images = tf.tensor4d(pattern(5, BATCH * SIDE * SIDE * 3), [BATCH, SIDE, SIDE, 3]);
    const expected = [...embed(network, tensors, images.dataSync() as Float32Array)];
    const tolerance = 1e-4 * Math.max(...expected.map(Math.abs));
    const distance = (values: ArrayLike<number>): number =>
      Math.max(...expected.map((value, at) => Math.abs(value - (values[at] ?? NaN))));

    const path = join(folder, name);
    await exportNetwork(`${path}.onnx`, network, tensors, { ...options, format: 'onnx', fold });
    const session = await ort.InferenceSession.create(readFileSync(`${path}.onnx`));
    const channelsFirst = new ort.Tensor(images.transpose([0, 3, 1, 2]).dataSync() as Float32Array, [
      BATCH,
      3,
      SIDE,
      SIDE,
    ]);
    const { embeddings } = await session.run({ images: channelsFirst });
    expect(embeddings?.dims).toEqual([BATCH, DIMENSION]);
    expect(distance(embeddings?.data as Float32Array)).toBeLessThan(tolerance);

    await exportNetwork(path, network, tensors, { ...options, format: 'tfjs', fold });
    const json = JSON.parse(readFileSync(join(path, 'model.json'), 'utf8')) as tf.io.ModelJSON;
    const weights = Buffer.concat(
      json.weightsManifest.flatMap(({ paths }) => paths.map((file) => readFileSync(join(path, file)))),
    );
    const model = tf.loadGraphModelSync([json, new Uint8Array(weights).buffer]);
    expect(distance((model.predict(images) as tf.Tensor).dataSync())).toBeLessThan(tolerance);
  });

  it.each<[string, nn.ModuleLike]>([
    ['Cumsum', (x) => tf.cumsum(x, 1)],
    ['Reverse', (x) => tf.reverse(x, 0)],
    ['Cast', (x) => tf.cast(x, 'int32')],
    [
      'PadV2',
      (x) =>
        tf.pad(
          x,
          [
            [0, 0],
            [1, 1],
            [1, 1],
            [0, 0],
          ],
          1,
        ),
    ],
    ['AvgPool', (x: tf.Tensor4D) => tf.avgPool(x, 3, 1, 'same')],
  ])('names the op %s, which it cannot translate in that form', async (op, middle) => {
    const network = networkOf(() => between(middle));
    const exporting = exportNetwork(join(folder, 'no.onnx'), network, plausibleTensors(network), {
      ...options,
      format: 'onnx',
      fold: false,
    });
    await expect(exporting).rejects.toMatchObject({
      code: 'CIRCLET_WEIGHTS_UNSUPPORTED_OP',
      op: expect.stringMatching(`^${op}\\b`) as string,
    });
  });

  it('does not fold two batch norms into one shared convolution', async () => {
    const shared = nn.conv2d({ inChannels: SIDE, outChannels: SIDE, kernelSize: 1 });
    const network = networkOf(() => between(nn.sequential(shared, nn.batchNorm(SIDE), shared, nn.batchNorm(SIDE))));
    const exporting = exportNetwork(join(folder, 'no.onnx'), network, plausibleTensors(network), {
      ...options,
      format: 'onnx',
      fold: true,
    });
    await expect(exporting).rejects.toMatchObject({ code: 'CIRCLET_WEIGHTS_UNSUPPORTED_OP' });
  });
});
