import '@tensorflow/tfjs';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { onnx } from '../generated/onnx.js';
import { decodeOnnxGraph } from '../src/format/decode-model.ts';
import { graphFunction, tensorOf, type Value } from '../src/index.ts';

type Node = onnx.NodeProto.$Properties;

const { FLOAT } = onnx.AttributeProto.AttributeType;

function call(opType: string, input: string, output: string, attribute: Node['attribute'] = []): Node {
  return { opType, domain: 'local', input: [input], output: [output], attribute };
}

function define(name: string, node: Node[], attributeProto: Node['attribute'] = []): onnx.FunctionProto.$Properties {
  return { name, domain: 'local', input: ['x'], output: ['y'], node, attributeProto, opsetImport: [{ version: 18 }] };
}

function fileOf(functions: onnx.FunctionProto.$Properties[], node: Node[]): Uint8Array {
  const graph = { node, input: [{ name: 'x' }], output: [{ name: 'y' }] };
  return onnx.ModelProto.encode({ graph, functions, opsetImport: [{ domain: 'local', version: 1 }] }).finish();
}

it('inlines nested local functions with their attributes and defaults', () => {
  const leaky = {
    opType: 'LeakyRelu',
    input: ['x'],
    output: ['y'],
    attribute: [{ name: 'alpha', refAttrName: 'slope' }],
  };
  const functions = [
    define('Leaky', [leaky], [{ name: 'slope', type: FLOAT, f: 0.5 }]),
    define('Twice', [
      call('Leaky', 'x', 'inner', [{ name: 'slope', refAttrName: 'first' }]),
      call('Leaky', 'inner', 'y'),
    ]),
  ];
  const graph = decodeOnnxGraph(
    fileOf(functions, [
      call('Twice', 'x', 'inner', [{ name: 'first', type: FLOAT, f: 0.25 }]),
      call('Twice', 'inner', 'y'),
    ]),
  );
  expect(graph.opset).toBe(18);
  expect(new Set(graph.nodes.flatMap(({ outputs }) => outputs)).size).toBe(4);
  expect(tensorOf(graphFunction(graph)({ x: tf.tensor([-32, 3]) })[0] as Value).arraySync()).toEqual([-1, 3]);
});

it('refuses a function that calls itself', () => {
  const file = fileOf([define('F', [call('F', 'x', 'y')])], [call('F', 'x', 'y')]);
  expect(() => decodeOnnxGraph(file)).toThrow(/64 deep/);
});

it('refuses functions that expand to billions of nodes', () => {
  const functions = Array.from({ length: 40 }, (_, level) =>
    define(`F${level}`, [call(`F${level + 1}`, 'x', 'inner'), call(`F${level + 1}`, 'inner', 'y')]),
  );
  expect(() => decodeOnnxGraph(fileOf(functions, [call('F0', 'x', 'y')]))).toThrow(/protobuf fields/);
});
