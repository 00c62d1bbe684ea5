import { graphFunction, type OnnxGraph, onnxWeights, tensorOf, type Value } from '@circlet/onnx';
import type { RecomputingBackend } from '@circlet/ops';
import { pattern } from '@circlet/testing/golden-values';
import * as tf from '@tensorflow/tfjs-core';
import { beforeAll, describe, expect, it } from 'vitest';
import { type ForwardContext, initialBuffers, initialParameters } from '../src/index.ts';
import { type OnnxNetwork, onnxNetwork } from '../src/onnx/index.ts';
import { buildGraph, type GraphBuilder } from './support/onnx-graph.ts';

// test/onnx checks the ops and whole models against ONNX Runtime and PyTorch. These tests check what a network adds to
// them, and their reference is the graph as it is written, run on one of its own batches after the other.

beforeAll(async () => {
  tf.env().set('PROD', true);
  await tf.setBackend('cpu');
});

const inputShape = [8, 8, 3] as const;
const imagesOf = (batch: number): tf.Tensor4D => tf.tensor4d(pattern(99, batch * 192), [batch, ...inputShape]);

function contextOf(network: OnnxNetwork): ForwardContext {
  const values = new Map([...initialParameters(network, 1), ...initialBuffers(network)]);
  const tensors = Object.fromEntries(
    [...network.parameters, ...network.buffers].map(({ name, shape }) => [
      name,
      tf.tensor(values.get(name)!, [...shape]),
    ]),
  );
  return { parameters: tensors, buffers: tensors, training: false, batchNorm: 'per-shard' };
}

function embed(network: OnnxNetwork, batch: number, context: Partial<ForwardContext> = {}): tf.Tensor2D {
  return network.forward(imagesOf(batch), { ...contextOf(network), ...context }).embeddings_BD;
}

function asWritten(graph: OnnxGraph, batch: number, output: string): tf.Tensor {
  const size = graph.inputs[0]?.shape[0] ?? 1;
  const run = graphFunction(graph, [output]);
  const parts = tf.split(tf.transpose(imagesOf(Math.ceil(batch / size) * size), [0, 3, 1, 2]), Math.ceil(batch / size));
  return tf.slice(tf.concat(parts.map((images) => tensorOf(run({ images })[0] as Value))), 0, batch);
}

function expectClose(actual: tf.Tensor, expected: tf.Tensor): void {
  expect(actual.shape).toEqual(expected.shape);
  expect(tf.max(tf.abs(tf.sub(actual, expected))).dataSync()[0]).toBeLessThan(1e-5);
}

/** Returns how often each kernel runs, without those that compose another. */
function kernelsOf(body: () => unknown): Record<string, number> {
  const counts: Record<string, number> = {};
  const engine = tf.engine();
  const runKernel = engine.runKernel.bind(engine);
  engine.runKernel = (name, ...rest) => {
    if (tf.getBackend() === 'cpu' && engine.state.kernelDepth === 0) counts[name] = (counts[name] ?? 0) + 1;
    return runKernel(name, ...rest);
  };
  try {
    body();
  } finally {
    delete (engine as Partial<typeof engine>).runKernel;
  }
  return counts;
}

function convNorm({ op, weight }: GraphBuilder, x: string, path: string, inChannels: number): string {
  const y = op('Conv', [x, weight(`${path}.conv.weight`, [4, inChannels, 3, 3])], { pads: [1, 1, 1, 1] });
  const norm = ['weight', 'bias', 'running_mean', 'running_var'].map((part) => weight(`${path}.bn.${part}`, [4]));
  return op('BatchNormalization', [y, ...norm], { momentum: 0.99 });
}

/** A stem, three residual blocks, pooling, and a last linear layer. */
function resnet(last: string, width: number): OnnxGraph {
  return buildGraph([null, 3, 8, 8], (builder) => {
    const { op, weight } = builder;
    const scaled = op('Div', ['images', weight('std', [1, 3, 1, 1])]);
    const maps = ['a', 'b', 'c'].reduce(
      (x, path) =>
        op('Relu', [
          op('Add', [x, convNorm(builder, op('Relu', [convNorm(builder, x, `${path}1`, 4)]), `${path}2`, 4)]),
        ]),
      convNorm(builder, op('Tanh', [scaled]), 'stem', 3),
    );
    const pooled = op('GlobalAveragePool', [op('Tanh', [maps])]);
    const batch = op('Slice', [op('Shape', [pooled]), [0], [1]]);
    const features = op('Reshape', [pooled, op('Concat', [batch, [-1]], { axis: 0 })]);
    return op('Gemm', [features, weight(`${last}.weight`, [width, 4]), weight(`${last}.bias`, [width])], { transB: 1 });
  });
}

/** One transformer block in the small ops of an old op set, with `batch` baked into its reshapes and its class token. */
function transformer(batch: number, readsClassToken: boolean): OnnxGraph {
  return buildGraph([batch, 3, 8, 8], ({ op, weight, index }) => {
    const linear = (x: string, path: string): string =>
      op('Add', [weight(`${path}.bias`, [6]), op('MatMul', [x, op('Transpose', [weight(`${path}.weight`, [6, 6])])])]);
    const mean = (x: string): string => op('ReduceMean', [x], { axes: [-1] });
    const norm = (x: string, path: string): string => {
      const centred = op('Sub', [x, mean(x)]);
      const normalised = op('Div', [centred, op('Sqrt', [op('Add', [mean(op('Pow', [centred, 2])), 1e-3])])]);
      return op('Add', [op('Mul', [normalised, weight(`${path}.weight`, [6])]), weight(`${path}.bias`, [6])]);
    };
    const patches = op('Conv', ['images', weight('patch.weight', [6, 3, 4, 4])], { strides: [4, 4] });
    const classToken = op('Expand', [weight('cls_token', [1, 1, 6]), [batch, 1, 6]]);
    const x = op(
      'Concat',
      [classToken, op('Transpose', [op('Reshape', [patches, [batch, 6, 4]])], { perm: [0, 2, 1] })],
      { axis: 1 },
    );
    // nn.MultiheadAttention puts the tokens first, and merges the batch with the heads and with the tokens.
    const tokensFirst = op('Transpose', [norm(x, 'norm1')], { perm: [1, 0, 2] });
    const heads = (path: string, perm: number[]): string =>
      op('Transpose', [op('Reshape', [linear(tokensFirst, path), [5, 2 * batch, 3]])], { perm });
    const scores = op('MatMul', [op('Mul', [heads('q', [1, 0, 2]), 0.6]), heads('k', [1, 2, 0])]);
    const attended = op('MatMul', [op('Softmax', [scores]), heads('v', [1, 0, 2])]);
    const rows = linear(op('Reshape', [op('Transpose', [attended], { perm: [1, 0, 2] }), [5 * batch, 6]]), 'proj');
    const y = op('Add', [x, op('Transpose', [op('Reshape', [rows, [5, batch, 6]])], { perm: [1, 0, 2] })]);
    const hidden = linear(norm(y, 'norm2'), 'fc1');
    const gelu = op('Mul', [op('Mul', [hidden, op('Add', [op('Erf', [op('Div', [hidden, Math.SQRT2])]), 1])]), 0.5]);
    const tokens = op('Add', [y, op('Mul', [linear(gelu, 'fc2'), weight('ls.gamma', [6])])]);
    return readsClassToken ? op('Gather', [tokens, index(0)], { axis: 1 }) : tokens;
  });
}

describe('a convolutional network', () => {
  const graph = resnet('fc', 10);
  const network = onnxNetwork(graph, { inputShape });

  it('gives the graph’s features, with no transpose and no shape arithmetic', () => {
    expectClose(embed(network, 5), asWritten(graph, 5, network.output));
    const kernels = kernelsOf(() => embed(network, 5, { training: true }));
    expect(kernels).toMatchObject({ CircletConv2d: 7, CircletBatchNormTraining: 7 });
    expect(Object.keys(kernels).filter((name) => /Transpose|Concat|Slice/.test(name))).toEqual([]);
  });

  it('has the initializers as parameters and buffers, whether or not the graph has their values', () => {
    expect(network.parameters.slice(0, 3)).toMatchObject([
      { name: 'stem.conv.weight', shape: [3, 3, 3, 4], role: 'weight' },
      { name: 'stem.bn.weight', role: 'norm-scale' },
      { name: 'stem.bn.bias', role: 'norm-offset' },
    ]);
    expect(network.buffers[0]).toMatchObject({ name: 'stem.bn.running_mean', momentum: 0.01 });
    const weights = onnxWeights(graph);
    expect([...graph.initializers.keys()].filter((name) => !weights.has(name))).toEqual(['std']);
    const emptied = [...graph.initializers].map(
      ([name, x]) => [name, weights.has(name) ? { ...x, values: new Float32Array() } : x] as const,
    );
    expect(onnxNetwork({ ...graph, initializers: new Map(emptied) }, { inputShape }).weights).toEqual(network.weights);
    const filter = initialParameters(network, 1).get('stem.conv.weight')!;
    expect(network.toOnnx('stem.conv.weight', filter)).toEqual(graph.initializers.get('stem.conv.weight')?.values);
  });

  it('records the statistics of every batch norm, unless they are frozen', () => {
    const recorded: string[] = [];
    const recordStatistics: ForwardContext['recordStatistics'] = (...both) =>
      recorded.push(...both.map(({ buffer }) => buffer));
    expectClose(embed(network, 2, { training: true, batchNorm: 'frozen', recordStatistics }), embed(network, 2));
    embed(network, 2, { training: true, buffers: {}, recordStatistics });
    expect(recorded).toEqual(network.buffers.map(({ name }) => name));
  });

  it('can be cut after its frozen blocks', () => {
    expect(network.stem?.(() => false)).toBeNull();
    const stem = network.stem?.((name) => !name.startsWith('c'));
    const context = contextOf(network);
    const stem_BS = stem!.forward(imagesOf(2), context);
    expect(stem_BS.shape).toEqual([2, stem?.length]);
    expectClose(stem!.finish!(stem_BS, context), embed(network, 2));
    expect(kernelsOf(() => stem?.finish?.(stem_BS, context))).toMatchObject({ CircletConv2d: 2 });
  });

  it('checkpoints the blocks of the named stages', () => {
    let numRecomputed = 0;
    (tf.backend() as Partial<RecomputingBackend>).recomputedScope = (body) => {
      numRecomputed += 1;
      return { result: body(), begin: () => undefined };
    };
    expect(network.layers.map((names) => names.at(-1))).toEqual(['a2.bn.bias', 'b2.bn.bias', 'c2.bn.bias']);
    const checkpointed = onnxNetwork(graph, { inputShape, recompute: [2, 3] });
    expectClose(embed(checkpointed, 2, { training: true }), embed(network, 2, { training: true }));
    expect(numRecomputed).toBe(2);
  });

  it.each([
    ['fc', 10, 4],
    ['classifier', 16, 4],
    ['fc', 16, 16],
  ])('with a last layer %s of width %d gives %d features', (last, width, expected) => {
    expect(onnxNetwork(resnet(last, width), { inputShape }).embeddingDimension).toBe(expected);
  });

  it('averages an inner map, and adds a linear layer for another dimension', () => {
    const output = graph.nodes.find(({ opType }) => opType === 'Add')?.name ?? '';
    expectClose(embed(onnxNetwork(graph, { inputShape, output }), 2), tf.mean(asWritten(graph, 2, output), [2, 3]));
    const wider = onnxNetwork(graph, { inputShape, output, embeddingDimension: 7 });
    expect(embed(wider, 2).shape).toEqual([2, 7]);
    expect(wider.parameters.map(({ name }) => name).slice(-3)).toEqual([
      'a2.bn.bias',
      'embedding.weight',
      'embedding.bias',
    ]);
  });

  it('lists tensors to choose from for an unknown output', () => {
    expect(() => onnxNetwork(graph, { inputShape, output: 'pool' })).toThrow(/no tensor pool.*\(GlobalAveragePool\)/);
  });
});

describe('a transformer that was exported for a fixed batch', () => {
  it.each([
    [1, 1],
    [1, 3],
    [2, 1],
    [2, 5],
  ])('of %d runs %d images at once, with fused kernels', (fileBatch, batch) => {
    const graph = transformer(fileBatch, true);
    const network = onnxNetwork(graph, { inputShape });
    expectClose(embed(network, batch), asWritten(graph, batch, network.output));
    const kernels = kernelsOf(() => embed(network, batch));
    expect(kernels).toMatchObject({ CircletConv2d: 1, CircletLayerNorm: 2, CircletGelu: 1, CircletBiasAdd: 6 });
  });

  it('gives the class token of its tokens', () => {
    expectClose(
      embed(onnxNetwork(transformer(1, false), { inputShape }), 2),
      embed(onnxNetwork(transformer(1, true), { inputShape }), 2),
    );
  });

  it('names the node that does not fit another image size', () => {
    expect(() => onnxNetwork(transformer(1, true), { inputShape: [12, 12, 3] })).toThrow(/Reshape node Reshape_/);
  });
});

it('runs the images one by one if the graph would mix them', () => {
  const graph = buildGraph([1, 3, 8, 8], ({ op, weight }) => {
    const maps = op('Conv', ['images', weight('conv.weight', [4, 3, 8, 8])]);
    return op('Reshape', [op('Softmax', [op('Reshape', [maps, [4]])]), [1, 4]]);
  });
  const network = onnxNetwork(graph, { inputShape, output: graph.outputs[0] });
  expectClose(embed(network, 3), asWritten(graph, 3, network.output));
});

it('applies dropout only in training', () => {
  const graph = buildGraph([null, 3, 8, 8], ({ op }) => op('Dropout', [op('Flatten', ['images']), 0.5]));
  const network = onnxNetwork(graph, { inputShape });
  const zeros = (x: tf.Tensor): number => x.dataSync().filter((value) => value === 0).length / x.size;
  expect(zeros(embed(network, 4))).toBe(0);
  expect(zeros(embed(network, 4, { training: true, dropoutSeed: tf.tensor1d([1, 2], 'int32') }))).toBeCloseTo(0.5, 1);
});

it('refuses a constant that would fill the memory', () => {
  const graph = buildGraph([null, 3, 8, 8], ({ op }) =>
    op('Add', ['images', op('ReduceSum', [op('Expand', [1, [65_536, 65_536]])])]),
  );
  expect(() => onnxNetwork(graph, { inputShape })).toThrow(/too large/);
});
