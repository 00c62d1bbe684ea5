import { allReduce, allReduceBucket, fp32 } from '@circlet/ops';
import type { TensorSpec } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { pack, unpack } from '../step/packing.ts';
import type { MatrixStack } from './matrix-stacks.ts';

// PowerSGD with error feedback and warm start: Vogels, Karimireddy and Jaggi, NeurIPS 2019, algorithms 1 and 2. A stack
// is a batch of gradient matrices of one shape. Each is approximated by Qᵀ P, with P [R, N] and Q [R, M]. Shapes: K =
// matrices of a stack, M = rows, N = columns, R = rank of the approximation, J = basis vectors so far.

/** The rank R of the approximation, and the gradients that are compressed. */
export interface Compression {
  readonly rank: number;
  readonly stacks: readonly MatrixStack[];
}

type Tensors = Readonly<Record<string, tf.Tensor>>;

/** Names a worker's share of a mean, 1 / world size. It is an input so that a resize needs no new graph. */
export const INVERSE_WORLD_SIZE = 'powersgd/share';

/** Names the input and output that holds a stack's error buffer, [K, M, N]: the part of the gradients not yet sent. */
export function errorName(stack: number): string {
  return `powersgd/error/${stack}`;
}

/** Returns the name of the input and output that holds a stack's warm start, [K, R, M]. */
export function warmStartName(stack: number): string {
  return `powersgd/q/${stack}`;
}

/** Returns the inputs that {@link powerSGD} reads. */
export function compressionInputs({ rank, stacks }: Compression): Record<string, TensorSpec> {
  const inputs: Record<string, TensorSpec> = { [INVERSE_WORLD_SIZE]: { shape: [], dtype: 'float32' } };
  stacks.forEach(({ names, rows, columns }, index) => {
    inputs[errorName(index)] = { shape: [names.length, rows, columns], dtype: 'float32' };
    inputs[warmStartName(index)] = { shape: [names.length, rank, rows], dtype: 'float32' };
  });
  return inputs;
}

/**
 * Approximates the all-reduce of gradient matrices by two small all-reduces. It has no side effect: the next error buffers and
 * warm starts are results. Gradients that are not finite on any worker give sums that are not finite on all of them.
 *
 * @param gradientOf returns this worker's gradient of a parameter
 * @param inputs holds the tensors of {@link compressionInputs}
 * @returns `sums` by parameter name, equal on all workers, and the next `state` by input name
 */
export function powerSGD(
  { stacks }: Compression,
  gradientOf: (parameter: string) => tf.Tensor,
  inputs: Tensors,
): { readonly sums: Tensors; readonly state: Tensors } {
  return fp32(() => {
    // This array and all arrays of Ps and Qs below have one entry for each stack, in the same order.
    const local = stacks.map(({ names, rows, columns }, index) => {
      const gradients = names.map(gradientOf);
      const stacked_KMN = tf.reshape(pack(gradients), [names.length, rows, columns]);
      const target_KMN = tf.add(stacked_KMN, inputs[errorName(index)] as tf.Tensor);
      return { names, gradients, target_KMN, lastQ_KRM: inputs[warmStartName(index)] as tf.Tensor };
    });
    // One power iteration, with sums over the workers: P = orthonormalize(Σ lastQ · target), then Q = Σ P · targetᵀ.
    const localPs = local.map(({ lastQ_KRM, target_KMN }) => tf.matMul(lastQ_KRM, target_KMN));
    // The step waits for P, so its all-reduce uses the urgent stream, which does not queue behind gradient buckets.
    const ps = orthonormalizeAll(unpack(allReduce(pack(localPs), { name: 'powersgd/p' }), localPs));
    const localQs = local.map(({ target_KMN }, index) => tf.matMul(ps[index] as tf.Tensor, target_KMN, false, true));
    // The last bits of P depend on a worker's threads and device. Its mean over workers does not, so replicas stay equal.
    const scaledPs = tf.mul(pack(ps), inputs[INVERSE_WORLD_SIZE] as tf.Tensor);
    // `allReduceBucket` sums several tensors in one collective op.
    const [meanPs, ...qs] = allReduceBucket([scaledPs, ...localQs], { name: 'powersgd/q' });
    const commonPs = unpack(meanPs as tf.Tensor1D, ps);
    const sums: Record<string, tf.Tensor> = {};
    const state: Record<string, tf.Tensor> = {};
    local.forEach(({ names, gradients, target_KMN, lastQ_KRM }, index) => {
      const [p_KRN, q_KRM] = [commonPs[index] as tf.Tensor, qs[index] as tf.Tensor];
      const sum_KMN = reproducibleProduct(q_KRM, p_KRN);
      unpack(tf.reshape(sum_KMN, [-1]), gradients).forEach((sum, position) => (sums[names[position] as string] = sum));
      // The error is what this worker's own approximation misses. PyTorch subtracts the workers' mean instead, which
      // gives the same sum of errors. But its buffers drift apart, so losing one worker's would be a large error.
      state[errorName(index)] = tf.sub(target_KMN, tf.matMul(localQs[index] as tf.Tensor, p_KRN, true, false));
      state[warmStartName(index)] = warmStart(q_KRM, lastQ_KRM);
    });
    return { sums, state };
  });
}

/**
 * Returns Qᵀ P with the same bits on every device and for any thread count.
 *
 * A matrix product may add its R terms in any order, with or without fused multiply-adds. So each factor is split into a high and a low
 * part with so few significant bits that the parts' products round nothing (Ozaki et al., Numerical Algorithms 59, 2012). The
 * product of the two low parts is below the rounding error of the rest, and is left out.
 */
export function reproducibleProduct(q_KRM: tf.Tensor, p_KRN: tf.Tensor): tf.Tensor {
  // A sum of R products of two parts must fit into float32's 24 bits, and each part into TF32's 11.
  const bits = Math.min(11, Math.floor((24 - Math.log2(q_KRM.shape[1] as number)) / 2));
  const split = (factor: tf.Tensor): [high: tf.Tensor, low: tf.Tensor] => {
    const high = roundColumns(factor, bits);
    return [high, roundColumns(tf.sub(factor, high), bits)];
  };
  const [[qHigh, qLow], [pHigh, pLow]] = [split(q_KRM), split(p_KRN)];
  const product = (q: tf.Tensor, p: tf.Tensor): tf.Tensor => tf.matMul(q, p, true, false);
  return tf.add(tf.add(product(qHigh, pLow), product(qLow, pHigh)), product(qHigh, pHigh));
}

/** Rounds each column to a fixed-point grid with `bits` bits, by adding and subtracting a large offset. */
function roundColumns(x_KRN: tf.Tensor, bits: number): tf.Tensor {
  // float32 values near this offset are at least offset · 2^−25 = max · 2^−bits apart, even just below it.
  const offset_K1N = tf.mul(tf.max(tf.abs(x_KRN), 1, true), 2 ** (25 - bits));
  return tf.sub(tf.add(x_KRN, offset_K1N), offset_K1N);
}

/** The weight of the last warm start in the next one. It only matters where Q is zero, which would otherwise stay zero for good. */
const LAST_Q_WEIGHT = 1e-14;

/** Scales the rows of Q to length 1. Orthogonalizing them as well, as PyTorch does, would give the same P in the next step. */
function warmStart(q_KRM: tf.Tensor, lastQ_KRM: tf.Tensor): tf.Tensor {
  const nonzero_KRM = tf.add(q_KRM, tf.mul(lastQ_KRM, LAST_Q_WEIGHT));
  return tf.mul(nonzero_KRM, inverseLength(squaredLength(nonzero_KRM)));
}

/** Pads all stacks with zeros to one width, so that a GPU launches the small ops of Gram-Schmidt once and not for each stack. */
function orthonormalizeAll(ps: readonly tf.Tensor[]): tf.Tensor[] {
  const shapes = ps.map(({ shape }) => shape as [number, number, number]);
  const width = Math.max(...shapes.map(([, , columns]) => columns));
  const padded = ps.map((p_KRN) =>
    tf.pad(p_KRN, [
      [0, 0],
      [0, 0],
      [0, width - (p_KRN.shape[2] as number)],
    ]),
  );
  const all_KRN = orthonormalize(tf.concat(padded));
  let first = 0;
  return shapes.map((shape) => {
    const p_KRN = tf.slice(all_KRN, [first, 0, 0], shape);
    first += shape[0];
    return p_KRN;
  });
}

/** A row is linearly dependent if less than this fraction of its squared length is left: the rest is rounding noise. */
const DEPENDENT_BELOW = 1e-10;

/**
 * Gram-Schmidt over the rows of each matrix. Dependent rows become zero, so Pᵀ P is a projection even for a gradient of lower
 * rank than R, and error feedback cannot amplify anything. TensorFlow's QR op would synchronize a GPU with the host.
 */
function orthonormalize(p_KRN: tf.Tensor): tf.Tensor {
  let basis_KJN: tf.Tensor | undefined;
  for (const row_K1N of tf.split(p_KRN, p_KRN.shape[1] as number, 1)) {
    // The second pass removes what rounding left of the first.
    const rest_K1N = basis_KJN === undefined ? row_K1N : projectOut(projectOut(row_K1N, basis_KJN), basis_KJN);
    const squared_K11 = squaredLength(rest_K1N);
    const isIndependent_K11 = tf.greater(squared_K11, tf.mul(squaredLength(row_K1N), DEPENDENT_BELOW));
    const unit_K1N = tf.mul(rest_K1N, tf.mul(inverseLength(squared_K11), tf.cast(isIndependent_K11, 'float32')));
    basis_KJN = basis_KJN === undefined ? unit_K1N : tf.concat([basis_KJN, unit_K1N], 1);
  }
  return basis_KJN as tf.Tensor;
}

/** Returns the row without its components along the basis. It uses no matrix product, which TF32 would round. */
function projectOut(row_K1N: tf.Tensor, basis_KJN: tf.Tensor): tf.Tensor {
  const components_KJ1 = tf.sum(tf.mul(basis_KJN, row_K1N), 2, true);
  return tf.sub(row_K1N, tf.sum(tf.mul(basis_KJN, components_KJ1), 1, true));
}

function squaredLength(rows: tf.Tensor): tf.Tensor {
  return tf.sum(tf.square(rows), 2, true);
}

/** 1 / length, but 0 for length 0, and NaN where the square overflowed, so that such a step is skipped. */
function inverseLength(squared: tf.Tensor): tf.Tensor {
  return tf.div(tf.sqrt(squared), tf.add(squared, 1e-36));
}
