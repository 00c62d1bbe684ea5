import * as tf from '@tensorflow/tfjs-core';
import { compiledLayer, fusedLayer } from './fusible.ts';
import { composite, firstGradient, type KernelDefinition, runKernel } from './kernel.ts';
import { fp32 } from './precision.ts';

// Shapes: B = images, T = tokens of an image, M = B · T, D = features, H, W = patches along the height and the width,
// G = the side of the position table's grid, R = registers. Tokens are rows [M, D], so that a linear layer is one matrix product.

interface TokenTables {
  readonly classToken_11D: tf.Tensor;
  /** The register tokens, which are extra learned tokens as in DINOv2. They have no position embedding. */
  readonly registers_1RD?: tf.Tensor;
  /** [1, 1 + G · G, D]: the class token's position embedding, then the grid's. */
  readonly positions: tf.Tensor;
  /** These two matrices interpolate the G × G grid of position embeddings to the H × W patches. */
  readonly rows_HG: tf.Tensor;
  readonly columns_WG: tf.Tensor;
}

/** Returns a ViT's input tokens: for each image the class token, the registers and the patches, with position embeddings added. */
export function embedTokens(patches_BHWD: tf.Tensor4D, tables: TokenTables): tf.Tensor2D {
  const { classToken_11D, registers_1RD, positions, rows_HG, columns_WG } = tables;
  const [batch, height, width, dimension] = patches_BHWD.shape;
  const side = rows_HG.shape[1] as number;
  const inputs = { patches: patches_BHWD, classToken: classToken_11D, positions, rows: rows_HG, columns: columns_WG };
  // `composite` just runs the function below, except in a model export, which records it as one named op.
  return composite('CircletEmbedTokens', { ...inputs, ...(registers_1RD && { registers: registers_1RD }) }, {}, () =>
    fp32(() => {
      // The grid is [G, G · D]. One product resizes its height, and a second one, batched over H, its width.
      const grid = tf.reshape(tf.slice(positions, [0, 1, 0], [1, side * side, dimension]), [side, side * dimension]);
      const resizedRows_HGD = tf.reshape(tf.matMul(rows_HG, grid), [height, side, dimension]);
      const resized_HWD = tf.matMul(tf.tile(tf.expandDims(columns_WG, 0), [height, 1, 1]), resizedRows_HGD);
      const positionedClassToken_11D = tf.add(classToken_11D, tf.slice(positions, [0, 0, 0], [1, 1, dimension]));
      const registers = registers_1RD === undefined ? [] : [registers_1RD];
      const patchPositions = tf.reshape(resized_HWD, [1, height * width, dimension]);
      const table_1TD = tf.concat([positionedClassToken_11D, ...registers, patchPositions], 1);
      // The patches get zeros in the places of the class token and the registers, so that one sum inserts those too.
      const numPrefixTokens = 1 + (registers_1RD?.shape[1] ?? 0);
      const padded_BTD = tf.pad(tf.reshape(patches_BHWD, [batch, height * width, dimension]), [[0, 0], [numPrefixTokens, 0], [0, 0]]); // prettier-ignore
      return tf.reshape<tf.Rank.R2>(tf.add(padded_BTD, table_1TD), [-1, dimension]);
    }),
  );
}

/** Returns [B, D]: for each image the mean of `count` of its tokens, beginning with token `first`. */
export function meanOfTokens(x_MD: tf.Tensor2D, batch: number, first: number, count: number): tf.Tensor2D {
  const dimension = x_MD.shape[1];
  return fp32(() =>
    tf.mean(tf.slice(tf.reshape(x_MD, [batch, -1, dimension]), [0, first, 0], [batch, count, dimension]), 1),
  );
}

/**
 * Multi-head attention within each image: softmax(q · kᵀ) · v. The caller has already divided the queries by √(D / numHeads).
 * There may be fewer queries than keys, and the result has one row for each query.
 */
export function attention(
  queries: tf.Tensor2D,
  keys_MD: tf.Tensor2D,
  values_MD: tf.Tensor2D,
  { batch, numHeads }: { readonly batch: number; readonly numHeads: number },
): tf.Tensor2D {
  const dimension = queries.shape[1];
  // This turns [B · T, D] into [B, heads, T, D / heads].
  const byHead = (x: tf.Tensor): tf.Tensor =>
    tf.transpose(tf.reshape(x, [batch, -1, numHeads, dimension / numHeads]), [0, 2, 1, 3]);
  const scores = tf.matMul(byHead(queries), byHead(keys_MD), false, true);
  const weights = softmax(scores);
  return tf.reshape<tf.Rank.R2>(tf.transpose(tf.matMul(weights, byHead(values_MD)), [0, 2, 1, 3]), queries.shape);
}

/** Softmax over the last axis, as one fused layer in each direction. */
export function softmax(x: tf.Tensor): tf.Tensor {
  return runKernel(SOFTMAX, { x })[0] as tf.Tensor;
}

/**
 * This is like a `torch.autograd.Function`, whose forward pass is `composed`. `fusedLayer` runs `body` as one kernel if
 * it can. `feedsProducts` allows a 16-bit result, because a matrix product reads it.
 */
const SOFTMAX: KernelDefinition<'x'> = {
  name: 'CircletSoftmax',
  composed: (inputs) =>
    fusedLayer({ name: 'softmax', inputs: [inputs.x], feedsProducts: true, body: (x) => [tf.softmax(x)] }),
  gradient: {
    inputsToSave: ['x'],
    outputsToSave: [true],
    gradFunc: (dys, saved) => {
      const [dy, x, y] = [firstGradient(dys), ...saved] as [tf.Tensor, tf.Tensor, tf.Tensor];
      return { x: () => softmaxBackward(dy, x, y)[0] as tf.Tensor };
    },
  },
};

function softmaxBackward(dy: tf.Tensor, x: tf.Tensor, y: tf.Tensor): tf.Tensor[] {
  const layer = { name: 'softmax_gradient', inputs: [dy, y], feedsProducts: true, body: softmaxGradient };
  const fusedOnCpu = compiledLayer(layer);
  if (fusedOnCpu !== null) return fusedOnCpu;
  // On a GPU, XLA fuses these ops. They recompute y, so that the forward pass need not store it in float32.
  // Without XLA that costs nothing, because TensorFlow merges the two identical softmax ops.
  return fp32(() => softmaxGradient(dy, tf.softmax(x)));
}

/** dx = dy · y − Σ(dy · y) · y. */
function softmaxGradient(dy: tf.Tensor, y: tf.Tensor): tf.Tensor[] {
  const weighted = tf.mul(dy, y);
  return [tf.sub(weighted, tf.mul(tf.sum(weighted, -1, true), y))];
}
