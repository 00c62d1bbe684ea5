import { biasAdd, clamp, conv2d, hardSwish, linear, prelu, relu, silu } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Graph } from '../src/compile/graph.ts';
import type { DeviceTensor, Program } from '../src/engine.ts';
import { usesOneDnn } from '../src/runtime.ts';
import { differences, valuesOf } from './support/differences.ts';
import { testEngine, testRuntime } from './support/engine.ts';

const SHAPES = { x: [2, 6, 8, 3], dense: [3, 3, 3, 3], depthwise: [3, 3, 1, 6], bias: [3], wide: [18, 2048] };
type Inputs = Record<'x' | 'dense' | 'depthwise', tf.Tensor4D> & { bias: tf.Tensor1D; wide: tf.Tensor2D };
type Body = (inputs: Inputs) => tf.Tensor;

const layer = ({ x, dense, bias }: Inputs, stride = 1): tf.Tensor4D =>
  biasAdd(conv2d(x, tf.mul<tf.Tensor4D>(dense, 4), { stride, padding: 1 }), bias);

const wideLayer = ({ x, wide }: Inputs): tf.Tensor4D =>
  tf.conv2d(
    tf.tile(x, [1, 1, 1, 32]).slice(0, [-1, -1, -1, 64]),
    tf.reshape<tf.Rank.R4>(wide, [3, 3, 64, 64]),
    1,
    'same',
  );

const BODIES: Readonly<Record<string, Body>> = {
  'a residual that is also the input': (all) => {
    const x = layer(all);
    return relu(tf.add(x, layer({ ...all, x })));
  },
  'a residual that is read again': (all) => {
    const x = tf.tanh(all.x);
    return tf.mul(tf.add(layer(all), x), x);
  },
  'a constant residual': (all) => tf.add(layer(all), tf.broadcastTo(all.bias, SHAPES.x)),
  'a broadcast residual': (all) => tf.add(layer(all), tf.mean(all.x, [1, 2], true)),
  'a bias after the activation': (all) => tf.add(relu(layer(all)), all.bias),
  'a bias along another axis': (all) => tf.add(tf.reshape(layer(all), [-1, 3, 3]), tf.reshape(all.bias, [3, 1])),
  'each activation': (all) =>
    tf.stack([hardSwish(layer(all)), silu(layer(all)), clamp(layer(all), 0, 6), prelu(layer(all), all.bias)]),
  'an activation without a convolution': ({ x }) => hardSwish(x),
  'normalised BGR pixels': (all) =>
    layer({ ...all, x: tf.reverse(tf.div<tf.Tensor4D>(tf.sub(all.x, all.bias), all.bias), 3) }, 2),
  'mirrored pixels': (all) => layer({ ...all, x: tf.reverse(all.x, 2) }, 2),
  'margins of ones, and margins wider than the filter': ({ x, dense }) =>
    tf.stack([0, 1].map((fill) => tf.conv2d(tf.pad(x, [[0, 0], [4, 0], [1, 5], [0, 0]], fill), dense, 1, 'valid'))), // prettier-ignore
  'a strided depthwise convolution': ({ x, depthwise }) =>
    silu(conv2d(x, depthwise, { stride: 2, padding: 1, groups: 3 })),
  'a dilated convolution': ({ x, dense }) => tf.conv2d(x, dense, 1, 'same', 'NHWC', 2),
  'a filter that depends on the input': (all) => layer({ ...all, dense: tf.mul(all.dense, tf.max(all.x)) }),
  'a Winograd convolution': wideLayer,
  'a large linear layer': ({ x, wide }) => relu(linear(tf.reshape(x, [16, 18]), wide, tf.mean(wide, 0), tf.scalar(2))),
  'ops with lists': (all) =>
    tf.mul(tf.concat(tf.split(layer(all), 3, 3).reverse(), 3), tf.stack(tf.unstack(all.bias).reverse())),
  'a constant output': ({ wide }) => tf.concat([wide, tf.neg(wide)]),
};

const engine = testEngine();
const specs = Object.entries(SHAPES).map(([name, shape]) => [name, { shape, dtype: 'float32' }] as const);
const weights = Object.fromEntries(
  specs.slice(1).map(([name, spec], at) => [name, engine.upload(spec, valuesOf(spec.shape, at))]),
);

function frozen(body: Body): Program {
  return engine.compile({
    ...{ name: 'frozen', precision: 'fp32', ports: false, cancellable: false, sequential: true, variables: {} },
    inputs: Object.fromEntries(specs),
    frozenInputs: weights,
    body: ({ inputs }) => ({ y: body(inputs as Inputs) }),
  });
}

it.each(Object.entries(BODIES))("agrees with tfjs's JavaScript kernels in every run on %s", async (_name, body) => {
  await tf.setBackend('cpu');
  for (const oneDnn of ['1', '0']) {
    vi.stubEnv('TF_ENABLE_ONEDNN_OPTS', oneDnn);
    using program = frozen(body);
    vi.unstubAllEnvs();
    for (const seed of [10, 11]) {
      const given = specs.map(([name, { shape }], at) => [
        name,
        tf.tensor(valuesOf(shape, at === 0 ? seed : at - 1), shape),
      ]);
      const expected = body(Object.fromEntries(given) as Inputs).dataSync();
      using y = (await program.run({ ...weights, x: valuesOf(SHAPES.x, seed) }))['y'] as DeviceTensor;
      expect(differences([[...(await y.read())]], [[...expected]])[0]).toBeLessThan(1e-5);
    }
  }
});

it.runIf(usesOneDnn(testRuntime()))('leaves one op for each layer', () => {
  const deleted = vi.spyOn(Graph.prototype, 'delete');
  onTestFinished(() => deleted.mockRestore());
  using _program = frozen((all) => {
    const x = hardSwish(layer({ ...all, x: tf.reverse(all.x, 3) }, 2));
    return relu(tf.add(x, layer({ ...all, x })));
  });
  const { opTypes } = deleted.mock.contexts.at(-1) as Graph;
  expect(opTypes.filter((type) => type !== 'Const')).toEqual(['_MklNativeFusedConv2D', '_MklNativeFusedConv2D']);
});

it("does not store the filter that Winograd's algorithm has expanded", () => {
  const deleted = vi.spyOn(Graph.prototype, 'delete');
  onTestFinished(() => deleted.mockRestore());
  using _program = frozen(wideLayer);
  const { opTypes } = deleted.mock.contexts.at(-1) as Graph;
  // These transform the input, the filter and the output.
  expect(opTypes.filter((type) => type === 'MatMul')).toHaveLength(3);
});
