import { backend, getBackend, type Tensor, type Tensor1D, type Tensor2D, tensor1d } from '@tensorflow/tfjs-core';
import type { Labels } from './contract.ts';
import { LossInputError } from './errors.ts';
import { warnOfHalfTextures } from './webgl.ts';

/** `model.fit` calls a loss with the targets first and the outputs second, so the errors that this causes end with the hint. */
const COMPILE_HINT = '. If you gave the loss to model.compile, wrap it in layersLoss(loss)';

/**
 * Checks the ranks, dtypes and sizes of a loss's inputs. It reads no values, so it also works while a graph is traced.
 * The rank must be exact, because labels [B, 1] would broadcast to a loss of 0.
 *
 * @returns The labels as a tensor. For an array that is a new one, so call this inside `tf.tidy`.
 * @throws LossInputError
 */
export function checkedLabels(loss: string, matrixName: string, matrix: Tensor2D, labels: Labels): Tensor1D {
  checkMatrix(loss, matrixName, matrix);
  const labels_B = labelTensor(loss, labels);
  if (labels_B.rank !== 1) {
    const isOneHot = labels_B.rank === 2 && labels_B.size > matrix.shape[0];
    const remedy = isOneHot
      ? 'if they are one-hot, pass labels.argMax(1)'
      : `squeeze or reshape them to [${matrix.shape[0]}]`;
    const hint = labels_B.dtype === 'float32' ? COMPILE_HINT : '';
    throw new LossInputError(loss, 'labels', `must have rank 1, got ${shapeOf(labels_B)}; ${remedy}${hint}`);
  }
  if (labels_B.dtype !== 'int32') {
    throw new LossInputError(
      loss,
      'labels',
      `must be int32, got ${labels_B.dtype}; create them with dtype 'int32' or cast them`,
    );
  }
  if (labels_B.shape[0] !== matrix.shape[0]) {
    throw new LossInputError(
      loss,
      'labels',
      `must have one entry per row of ${matrixName}, got ${labels_B.shape[0]} for ${shapeOf(matrix)}`,
    );
  }
  return labels_B;
}

/** The values of the label tensors that were made from arrays. */
const labelArrays = new WeakMap<Tensor, ArrayLike<number>>();

/** Records what {@link labelsOnHost} returns for a tensor. */
export function withLabelsOnHost(labels_B: Tensor1D, values: ArrayLike<number>): Tensor1D {
  labelArrays.set(labels_B, values);
  return labels_B;
}

/** Returns a tensor as it is, and makes an int32 tensor of an array. @throws LossInputError unless every entry fits int32 */
export function labelTensor(loss: string, labels: Labels): Tensor1D {
  if (isTensor(labels)) return labels as Tensor1D;
  if (!Array.isArray(labels) && !ArrayBuffer.isView(labels)) {
    throw new LossInputError(loss, 'labels', `must be an int32 tensor or an array of integers, got ${typeof labels}`);
  }
  const values: unknown[] = Array.from(labels as ArrayLike<unknown>);
  const index = values.findIndex((label) => typeof label !== 'number' || (label | 0) !== label);
  if (index < 0) {
    // A Float32Array stays one, so that the loss can warn of ids that it has rounded.
    const onHost = isFloat32Array(labels) ? labels.slice() : (values as number[]);
    return withLabelsOnHost(tensor1d(values as number[], 'int32'), onHost);
  }
  const wrong = values[index];
  const [got, remedy] = Array.isArray(wrong)
    ? ['an array', 'pass one class index for each sample, which for one-hot rows is their argMax']
    : [`the ${typeof wrong} ${String(wrong)}`, 'number the classes 0, 1, 2, …'];
  throw new LossInputError(loss, 'labels', `must be 32-bit integers, got ${got} at index ${index}; ${remedy}`);
}

/** Returns the labels' values if they are on the host. Reading others would stall a GPU, or fail in a traced graph. */
export function labelsOnHost(labels_B: Tensor1D): ArrayLike<number> | undefined {
  const isOnHost = backendKind() === 'host' || isTfjsNode();
  return labelArrays.get(labels_B) ?? (isOnHost ? labels_B.dataSync() : undefined);
}

/** Says where the current backend keeps float tensors. An `unknown` one may be tracing a graph, and then has no values. */
export function backendKind(): 'host' | 'gpu' | 'unknown' {
  if (isTfjsNode()) return (backend() as { isUsingGpuDevice?: boolean }).isUsingGpuDevice === true ? 'gpu' : 'host';
  if (['webgl', 'webgpu'].includes(getBackend())) return 'gpu';
  return ['cpu', 'wasm'].includes(getBackend()) ? 'host' : 'unknown';
}

/** The backend of tfjs-node is known by its class, because Circlet's own backend, which traces, has the same name. */
function isTfjsNode(): boolean {
  return backend().constructor.name === 'NodeJSKernelBackend';
}

/** This avoids `instanceof`, because the caller's tensors may come from another copy of tfjs-core. */
export function isTensor(value: unknown): value is Tensor {
  return typeof value === 'object' && value !== null && 'dataId' in value;
}

/** This avoids `instanceof`, because the array may come from another realm, as in Jest or an iframe. */
export function isFloat32Array(value: unknown): value is Float32Array {
  return Object.prototype.toString.call(value) === '[object Float32Array]';
}

/** @throws LossInputError unless the mask of nonzero embeddings has one float32 for each label */
export function checkNonzeroMask(loss: string, nonzero_B: Tensor1D, labels_B: Tensor1D): void {
  if (nonzero_B.rank !== 1 || nonzero_B.size !== labels_B.size || nonzero_B.dtype !== 'float32') {
    throw new LossInputError(
      loss,
      'directed', // This is the mask's name in messages, because only a nonzero embedding has a direction.
      `must be float32 of shape [${labels_B.size}], got ${nonzero_B.dtype} of ${shapeOf(nonzero_B)}`,
    );
  }
}

/** @throws LossInputError unless it is a float32 matrix with at least one row and one column */
export function checkMatrix(loss: string, name: string, matrix: Tensor2D): void {
  if (!isTensor(matrix)) {
    throw new LossInputError(loss, name, 'must be a tensor; make one with tf.tensor2d');
  }
  const hint = name === 'embeddings' || name === 'logits' ? COMPILE_HINT : '';
  if (matrix.rank !== 2 || matrix.size === 0) {
    const problem = `must be a matrix with at least one row and column, got ${shapeOf(matrix)}`;
    throw new LossInputError(loss, name, matrix.rank === 1 ? problem + hint : problem);
  }
  if (matrix.dtype !== 'float32') {
    throw new LossInputError(loss, name, `must be float32, got ${matrix.dtype}; cast it first${hint}`);
  }
  warnOfHalfTextures(loss);
}

/**
 * Checks that class indices lie in 0 … numClasses − 1. A class-level loss ignores samples whose label is out of range, and
 * can warn of them only if the labels are on the host.
 *
 * @throws LossInputError that names the first invalid label
 * @example
 * assertLabels([0, 2, 1], 3);
 */
export function assertLabels(labels: ArrayLike<number>, numClasses: number): void {
  for (let index = 0; index < labels.length; index++) {
    const label = labels[index] as number;
    if (!Number.isInteger(label) || label < 0 || label >= numClasses) {
      throw new LossInputError(
        'assertLabels',
        'labels',
        `must be integers from 0 to ${numClasses - 1}, got ${label} at index ${index}; map identities to 0 … classes − 1`,
      );
    }
  }
}

function shapeOf(tensor: Tensor): string {
  return `[${tensor.shape.join(', ')}]`;
}
