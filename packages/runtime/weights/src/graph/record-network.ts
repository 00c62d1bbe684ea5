import type { Network } from '@circlet/backbone';
import type { TensorMap } from '@circlet/checkpoint';
import { isInstance } from '@circlet/common/internal/realms';
import * as tf from '@tensorflow/tfjs-core';
import { UnsupportedOpError } from '../errors.ts';
import { type Computed, TRACED_BATCH } from './graph.ts';
import { recording } from './recorder-backend.ts';

/** Traces a network in evaluation mode into a graph, like `torch.jit.trace`. @throws UnsupportedOpError */
export async function recordNetwork(network: Network, tensors: TensorMap): Promise<Computed> {
  using _methods = chainedOps();
  return await recording([TRACED_BATCH, ...network.inputShape], ({ images, constant, valueOf }) => {
    const constantsOf = (specs: readonly { readonly name: string }[]): Record<string, tf.Tensor> =>
      Object.fromEntries(
        specs.map(({ name }) => {
          const { shape, values } = tensors.get(name) as { shape: readonly number[]; values: Float32Array };
          return [name, constant({ name, shape, values })];
        }),
      );
    const { embeddings_BD } = network.forward(images as tf.Tensor4D, {
      parameters: constantsOf(network.parameters),
      buffers: constantsOf(network.buffers),
      training: false,
      batchNorm: 'per-shard',
    });
    return valueOf(embeddings_BD) as Computed;
  }).catch((error: unknown) => {
    throw unsupportedOp(error) ?? error;
  });
}

/** Adds methods such as `x.relu()` to tensors until disposal. Backbones may call them, but tfjs-core has none. */
function chainedOps(): Disposable {
  const prototype = tf.Tensor.prototype as unknown as Record<string, unknown>;
  const concat = (x: tf.Tensor, others: tf.Tensor | tf.Tensor[], axis?: number): tf.Tensor =>
    tf.concat([x, others].flat(), axis);
  // These methods have no function of the same name and arguments.
  const methods = {
    concat,
    flatten: (x: tf.Tensor) => tf.reshape(x, [x.size]),
    reshapeAs: (x: tf.Tensor, other: tf.Tensor) => tf.reshape(x, other.shape),
    toFloat: (x: tf.Tensor) => tf.cast(x, 'float32'),
    asType: tf.cast,
  };
  const ops = Object.entries<unknown>({ ...tf, ...methods }).filter(
    ([name, op]) => typeof op === 'function' && !(name in prototype),
  );
  for (const [name, op] of ops) {
    prototype[name] = function (this: tf.Tensor, ...args: unknown[]): unknown {
      return (op as (...all: unknown[]) => unknown)(this, ...args);
    };
  }
  return { [Symbol.dispose]: () => ops.forEach(([name]) => delete prototype[name]) };
}

/** Searches an error and its causes for an op that cannot be traced. A plugin's error wraps the original one. */
function unsupportedOp(error: unknown): UnsupportedOpError | undefined {
  if (!isInstance(error, Error)) return undefined;
  if (error instanceof UnsupportedOpError) return error;
  const kernel = /Kernel '(\w+)' not registered/.exec(error.message)?.[1];
  return kernel === undefined ? unsupportedOp(error.cause) : new UnsupportedOpError(kernel);
}
