import type * as tf from '@tensorflow/tfjs-core';
import type { Constant, Elementwise, GraphValue } from './graph.ts';
import { inputOf, type KernelTable, node, type Recording } from './kernel-recording.ts';

// Shapes are those of one image: T = tokens, D = features. Tokens are rows [T, D], which in a batch of B images are [B · T, D].

/**
 * Defines how the ops of a Vision Transformer are traced into a graph for export. `kernel` registers an op's handler,
 * `value` and `constant` read its inputs, and `computed` returns its result. A reshape's `sides` omit the first axis.
 * LayerNorm and GELU take the forms that ONNX Runtime recognises and fuses.
 */
export function transformerKernels({ kernel, computed, number }: KernelTable): void {
  kernel('CircletLinear', ({ value, constant, inputs }) => {
    const x = value('x');
    const scale = 'scale' in inputs ? constant('scale').values : Float32Array.of(1);
    const [weight, bias] = [constant('weight'), constant('bias')].map((given) => ({
      ...given,
      values: given.values.map((each, at) => each * (scale[at % scale.length] as number)),
    })) as [Constant, Constant];
    return computed({ kind: 'linear', x, weight, bias }, x.shape.with(1, bias.shape[0] as number));
  });

  kernel('CircletGelu', ({ value }) => {
    const x = value('x');
    const erf = node({ kind: 'unary', name: 'Erf', x: binary('divide', x, number(Math.SQRT2)) }, x.shape);
    const gated = binary('multiply', x, binary('add', erf, number(1)));
    return computed({ kind: 'multiply', a: gated, b: number(0.5) }, x.shape);
  });

  kernel('CircletLayerNorm', ({ value, constant, attrs }) => {
    const x = value('x');
    const centred = binary('subtract', x, meanOfAxis1(x));
    const meanSquare = meanOfAxis1(binary('power', centred, number(2)));
    const variance = binary('add', meanSquare, number(attrs?.['epsilon'] as number));
    const normalised = binary('divide', centred, node({ kind: 'unary', name: 'Sqrt', x: variance }, variance.shape));
    const scaled = binary('multiply', normalised, constant('scale'));
    return computed({ kind: 'add', a: scaled, b: constant('offset') }, x.shape);
  });

  kernel('CircletAttention', ({ value, attrs, inputs }) => {
    const numHeads = attrs?.['numHeads'] as number;
    const [numQueries = 0, dimension = 0] = inputOf({ inputs }, 'queries').shape;
    const byHead = (input: string, order: readonly number[]): GraphValue => {
      const x = value(input);
      return transpose(reshape(x, [1, x.shape[0] as number, numHeads, dimension / numHeads]), order);
    };
    const scores = product(byHead('queries', [0, 2, 1, 3]), byHead('keys', [0, 2, 3, 1]));
    const attended = product(node({ kind: 'softmax', x: scores }, scores.shape), byHead('values', [0, 2, 1, 3]));
    const byToken = transpose(attended, [0, 2, 1, 3]);
    return computed({ kind: 'reshape', x: byToken, sides: [dimension] }, [numQueries, dimension]);
  });

  kernel('CircletMeanOfTokens', ({ value, attrs }) => {
    const x = value('x');
    const [first, count, dimension] = [attrs?.['first'], attrs?.['count'], x.shape[1]] as [number, number, number];
    const taken = node({ kind: 'sliceTokens', x: reshape(x, [1, ...x.shape]), first, count }, [1, count, dimension]);
    const mean = count === 1 ? taken : meanOfAxis1(taken);
    return computed({ kind: 'reshape', x: mean, sides: [dimension] }, [1, dimension]);
  });

  kernel('CircletEmbedTokens', (call): tf.TensorInfo => {
    const patches = call.map('patches');
    const [, height = 0, width = 0, dimension = 0] = patches.shape;
    const table = tokenTable(call, height, width, dimension);
    const flat = node({ kind: 'flatten', x: patches }, [1, height * width * dimension]);
    const x = reshape(flat, [1, height * width, dimension]);
    const numPrefixTokens = (table.shape[0] as number) - height * width;
    const padded = node({ kind: 'padTokens', x, count: numPrefixTokens }, [1, ...table.shape]);
    return computed({ kind: 'reshape', x: binary('add', padded, table), sides: [dimension] }, table.shape);
  });
}

/**
 * Computes the constant [T, D] that is added to every image's tokens: the class token, the register tokens and the
 * position embeddings. The matrices `rows` and `columns` resample those from their stored grid to `height` × `width`.
 */
function tokenTable(call: Recording, height: number, width: number, dimension: number): Constant {
  const positions = call.constant('positions');
  const [rows, columns] = [call.constant('rows').values, call.constant('columns').values];
  const registers = 'registers' in call.inputs ? call.constant('registers').values : new Float32Array();
  const side = rows.length / height;
  const begin = dimension + registers.length;
  const values = new Float64Array(begin + height * width * dimension);
  values.set(call.constant('classToken').values.map((each, at) => each + (positions.values[at] as number)));
  values.set(registers, dimension);
  for (let patch = 0; patch < height * width; patch += 1) {
    const [row, column] = [Math.floor(patch / width), patch % width];
    for (let cell = 0; cell < side * side; cell += 1) {
      const weight =
        (rows[row * side + Math.floor(cell / side)] as number) * (columns[column * side + (cell % side)] as number);
      if (weight === 0) continue;
      for (let feature = 0; feature < dimension; feature += 1) {
        const at = begin + patch * dimension + feature;
        values[at] = (values[at] as number) + weight * (positions.values[(1 + cell) * dimension + feature] as number);
      }
    }
  }
  const shape = [values.length / dimension, dimension];
  return { kind: 'constant', name: `${positions.name}.tokens`, shape, values: Float32Array.from(values) };
}

/** The result has the shape of `a`. */
function binary(kind: Elementwise, a: GraphValue, b: GraphValue): GraphValue {
  return node({ kind, a, b }, a.shape);
}

function meanOfAxis1(x: GraphValue): GraphValue {
  return node({ kind: 'meanOfAxis1', x }, x.shape.with(1, 1));
}

function reshape(x: GraphValue, shape: readonly number[]): GraphValue {
  return node({ kind: 'reshape', x, sides: shape.slice(1) }, shape);
}

function transpose(x: GraphValue, order: readonly number[]): GraphValue {
  const shape = order.map((axis) => x.shape[axis] as number);
  return node({ kind: 'transpose', x, order }, shape);
}

function product(a: GraphValue, b: GraphValue): GraphValue {
  return node({ kind: 'batchMatMul', a, b }, a.shape.with(-1, b.shape.at(-1) as number));
}
