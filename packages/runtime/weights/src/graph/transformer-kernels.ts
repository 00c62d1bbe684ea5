import { binary, filled, node, pad, reduce, reshape } from './builders.ts';
import type { Constant, GraphValue } from './graph.ts';
import type { RecordedKernels, Recording } from './kernel-recording.ts';

// Shapes: B = images, T = tokens, D = features. Tokens are rows [B · T, D].

/**
 * Translates the ops of a Vision Transformer into nodes of an exported graph. `value` and `constant` return an op's
 * input by name. LayerNorm and GELU take the forms that ONNX Runtime fuses.
 */
export const transformerKernels: RecordedKernels = {
  CircletLinear({ value, constant, inputs }) {
    const x = value('x');
    // The op is (x · weight + bias) · scale, and the export folds the scale into the weight and the bias.
    const scale = 'scale' in inputs ? constant('scale').values : Float32Array.of(1);
    const [weight, bias] = [constant('weight'), constant('bias')].map((unscaled) => ({
      ...unscaled,
      // The scale is one factor, or one for each output. The outputs are the last axis.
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
 * Computes the constant [T, D] that is added to every image's tokens. Its rows are the class token plus its position
 * embedding, then the register tokens, and then the position embedding of each patch.
 */
function tokenTable(call: Recording, height: number, width: number, dimension: number): Constant {
  const positions = call.constant('positions');
  const patchPositions = resizedPositions(call, height, width, dimension);
  const registers = 'registers' in call.inputs ? call.constant('registers').values : new Float32Array();
  const classToken = call.constant('classToken').values.map((each, at) => each + (positions.values[at] as number));

  const values = new Float32Array(dimension + registers.length + patchPositions.length);
  values.set(classToken);
  values.set(registers, dimension);
  values.set(patchPositions, dimension + registers.length);
  return { kind: 'constant', name: `${positions.name}.tokens`, shape: [values.length / dimension, dimension], values };
}

/**
 * Interpolates the position embeddings from their stored G × G grid to the image's H × W patches:
 *
 *     resized[h, w] = Σ_i Σ_j rows[h, i] · columns[w, j] · grid[i, j]
 */
function resizedPositions(call: Recording, height: number, width: number, dimension: number): Float64Array {
  // The first position embedding is the class token's.
  const grid_GGD = call.constant('positions').values.subarray(dimension);
  const rows_HG = call.constant('rows').values;
  const columns_WG = call.constant('columns').values;
  const gridSide = rows_HG.length / height;
  const resized_HWD = new Float64Array(height * width * dimension);
  for (let patch = 0; patch < height * width; patch += 1) {
    const [h, w] = [Math.floor(patch / width), patch % width];
    for (let cell = 0; cell < gridSide * gridSide; cell += 1) {
      const i = Math.floor(cell / gridSide);
      const j = cell % gridSide;
      const weight = (rows_HG[h * gridSide + i] as number) * (columns_WG[w * gridSide + j] as number);
      if (weight === 0) continue;
      for (let feature = 0; feature < dimension; feature += 1) {
        const at = patch * dimension + feature;
        resized_HWD[at] = (resized_HWD[at] as number) + weight * (grid_GGD[cell * dimension + feature] as number);
      }
    }
  }
  return resized_HWD;
}
