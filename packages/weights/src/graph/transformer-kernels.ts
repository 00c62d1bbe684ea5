import { binary, filled, node, pad, reduce, reshape } from './builders.ts';
import type { Constant, GraphValue } from './graph.ts';
import type { RecordedKernels, Recording } from './kernel-recording.ts';

// Shapes: B = images, T = tokens, D = features. Tokens are rows [B · T, D].

/** Records Circlet's own ops of a Vision Transformer. LayerNorm and GELU take the forms that ONNX Runtime fuses. */
export const transformerKernels: RecordedKernels = {
  CircletLinear({ value, constant, inputs }) {
    const x = value('x');
    const scale = 'scale' in inputs ? constant('scale').values : Float32Array.of(1);
    const [weight, bias] = [constant('weight'), constant('bias')].map((unscaled) => ({
      ...unscaled,
      values: unscaled.values.map((each, at) => each * (scale[at % scale.length] as number)),
    })) as [Constant, Constant];
    return node({ kind: 'linear', x, weight, bias }, x.shape.with(1, bias.shape[0] as number));
  },

  CircletGelu({ value }) {
    const x = value('x');
    const erf = node({ kind: 'unary', name: 'Erf', x: binary('divide', x, filled(Math.SQRT2)) }, x.shape);
    return binary('multiply', binary('multiply', x, binary('add', erf, filled(1))), filled(0.5));
  },

  CircletLayerNorm({ value, attrs }) {
    const x = value('x');
    const mean = (of: GraphValue): GraphValue => reduce('Mean', of, [x.shape.length - 1], true);
    const centred = binary('subtract', x, mean(x));
    const variance = binary('add', mean(binary('power', centred, filled(2))), filled(attrs['epsilon'] as number));
    const normalised = binary('divide', centred, node({ kind: 'unary', name: 'Sqrt', x: variance }, variance.shape));
    return binary('add', binary('multiply', normalised, value('scale')), value('offset'));
  },

  CircletEmbedTokens(call) {
    const patches = call.value('patches');
    const [batch = 0, height = 0, width = 0, dimension = 0] = patches.shape;
    const table = tokenTable(call, height, width, dimension);
    const numTokens = table.shape[0] as number;
    const patches_BTD = reshape(patches, [batch, height * width, dimension]);
    // Zeros take the places of the class and register tokens, which adding the table fills in.
    const padded = pad(patches_BTD, [[0, 0], [numTokens - height * width, 0], [0, 0]]); // prettier-ignore
    return reshape(binary('add', padded, table), [batch * numTokens, dimension]);
  },
};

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
