import { numElements } from '@circlet/common/values';
import { pattern } from '@circlet/testing/golden-values';
import type { OnnxGraph, OnnxNode, OnnxTensor } from '@circlet/onnx';

/** Adds to a graph. Each function returns the name of the new tensor. */
export interface GraphBuilder {
  /** A number among the inputs is a float constant, and a list a constant of integers. */
  op(opType: string, inputs: readonly (string | number | number[])[], attributes?: OnnxNode['attributes']): string;
  /** The values lie in [0.5, 1.5) for a variance, and otherwise in [−0.5, 0.5). */
  weight(name: string, shape: readonly number[]): string;
  index(value: number): string;
}

/** Builds a graph whose input is `images`, and whose output is the tensor that `body` returns. */
export function buildGraph(shape: readonly (number | null)[], body: (builder: GraphBuilder) => string): OnnxGraph {
  const nodes: OnnxNode[] = [];
  const initializers = new Map<string, OnnxTensor>();
  const constant = (value: OnnxTensor): string => builder.op('Constant', [], { value });
  const builder: GraphBuilder = {
    op(opType, given, attributes = {}) {
      const inputs = given.map((input) => {
        if (typeof input === 'string') return input;
        return typeof input === 'number'
          ? constant({ dtype: 'float32', shape: [], values: Float32Array.of(input) })
          : constant({ dtype: 'int32', shape: [input.length], values: Int32Array.from(input) });
      });
      const name = `${opType}_${nodes.length}`;
      nodes.push({ opType, name, inputs, outputs: [name], attributes });
      return name;
    },
    weight(name, sides) {
      const values = pattern(initializers.size, numElements(sides)).map((x) => x / 2 + Number(name.endsWith('var')));
      initializers.set(name, { dtype: 'float32', shape: sides, values });
      return name;
    },
    index: (value) => constant({ dtype: 'int32', shape: [], values: Int32Array.of(value) }),
  };
  const outputs = [body(builder)];
  return { opset: 17, nodes, initializers, inputs: [{ name: 'images', shape }], outputs };
}
