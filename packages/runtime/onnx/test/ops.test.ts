import '@tensorflow/tfjs';
import { registerMissingGradients } from '@circlet/ops';
import { failure } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { graphFunction, type OnnxGraph, type OnnxNode, type OnnxTensor, tensorOf, type Value } from '../src/index.ts';

// ONNX's own node tests (test/onnx) need Python, and have only the newest op set and no sequences.

function node(opType: string, inputs: string[], output: string, attributes: OnnxNode['attributes'] = {}): OnnxNode {
  return { opType, name: `to_${output}`, inputs, outputs: [output], attributes };
}

function graphOf(opset: number, nodes: OnnxNode[], constants: Record<string, number | number[]> = {}): OnnxGraph {
  const initializers = Object.entries(constants).map(([name, value]): [string, OnnxTensor] => [
    name,
    { dtype: 'int32', shape: Array.isArray(value) ? [value.length] : [], values: Int32Array.from([value].flat()) },
  ]);
  return { opset, nodes, initializers: new Map(initializers), inputs: [], outputs: ['y'] };
}

function run(graph: OnnxGraph, x: tf.Tensor, output = 'y'): unknown {
  return tensorOf(graphFunction(graph, [output])({ x })[0] as Value).arraySync();
}

const x_23 = (): tf.Tensor => tf.reshape(tf.range(0, 6), [2, 3]);

it('names all unsupported ops and attribute values in one error, and ignores those after the output', () => {
  const branch = graphOf(18, [node('Det', ['d'], 'y')]);
  const graph = graphOf(18, [
    node('Neg', ['x'], 'negated'),
    node('GridSample', ['negated'], 'a'),
    node('GridSample', ['a'], 'b'),
    node('com.microsoft.FastGelu', ['b'], 'c'),
    node('ScatterND', ['c'], 'd', { reduction: 'mul' }),
    node('If', ['d'], 'y', { then_branch: branch, else_branch: branch }),
  ]);
  expect(() => run(graph, x_23())).toThrow(
    failure(
      'CIRCLET_BACKBONE_ONNX_UNSUPPORTED',
      'GridSample',
      'to_a',
      'com.microsoft.FastGelu',
      'reduction=mul',
      'Det',
    ),
  );
  expect(run(graph, tf.tensor([1]), 'negated')).toEqual([-1]);
});

// prettier-ignore
it.each([
  ['Slice', { starts: [1], ends: [2 ** 63], axes: [1] }, [[1, 2], [4, 5]]],
  ['Clip', { min: 1, max: 4 }, [[1, 1, 2], [3, 4, 4]]],
  ['ReduceSum', { axes: [-1], keepdims: 0 }, [3, 12]],
  ['TopK', { k: 1 }, [[2], [5]]],
])('%s takes its arguments from attributes in op set 9', (opType, attributes, expected) => {
  expect(run(graphOf(9, [node(opType, ['x'], 'y', attributes)]), x_23())).toEqual(expected);
});

it('Softmax spans all axes from its own on before op set 13', () => {
  const softmax = (opset: number): unknown =>
    run(graphOf(opset, [node('Softmax', ['x'], 'y', { axis: 0 })]), tf.zeros([2, 2]));
  expect([softmax(11), softmax(13)].flat(2)).toEqual([0.25, 0.25, 0.25, 0.25, 0.5, 0.5, 0.5, 0.5]);
});

// prettier-ignore
it.each([
  ['split', [1, 2], [[1, 2], [4, 5]]],
  ['chunk', 2, [[2], [5]]],
  ['unbind', undefined, [2, 5]],
])("reads the last element of torch's %s", (_name, lengths, expected) => {
  const nodes = [
    node('SplitToSequence', lengths === undefined ? ['x'] : ['x', 'lengths'], 'parts', { axis: 1, keepdims: 0 }),
    node('SequenceAt', ['parts', 'last'], 'y'),
  ];
  expect(run(graphOf(18, nodes, { lengths: lengths ?? 0, last: -1 }), x_23())).toEqual(expected);
});

it('gives a norm of 0 the gradient 0, as PyTorch does', () => {
  registerMissingGradients();
  const norms = graphFunction(graphOf(13, [node('ReduceL2', ['x'], 'y', { axes: [1] })]));
  const gradient = tf.grad((x) => tensorOf(norms({ x })[0] as Value))(tf.tensor([0, 0, 0, 2], [2, 2]));
  expect([...gradient.dataSync()]).toEqual([0, 0, 0, 1]);
});

it('refuses a broadcast that would fill the memory', () => {
  const nodes = [node('Expand', ['one', 'row'], 'a'), node('Transpose', ['a'], 'b'), node('Less', ['a', 'b'], 'y')];
  const graph = graphOf(18, nodes, { one: 1, row: [1, 2 ** 16] });
  expect(() => run(graph, x_23())).toThrow(failure('CIRCLET_BACKBONE_ONNX_GRAPH', 'Less', 'too large'));
});
