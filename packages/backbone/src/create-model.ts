import { distinctWarnings, warnOfUnknownOptions } from '@circlet/common/internal';
import * as tf from '@tensorflow/tfjs-core';
import { initialBuffers, initialParameters } from './layers/initial-values.ts';
import type { ForwardContext, ForwardResult, Network } from './network.ts';

export interface ModelOptions {
  /** An integer that decides the initial weights. Ranks with the same seed start alike. Default: 0. */
  readonly seed?: number;
  /** An integer that decides the dropout masks, which change with each step. Give each rank its own. Default: `seed`. */
  readonly dropoutSeed?: number;
  /** With `frozen`, training uses the running statistics and leaves them as they are. Default: `per-shard`. */
  readonly batchNorm?: ForwardContext['batchNorm'];
}

/** A network together with its variables, like an `nn.Module`. */
export interface Model {
  /** The parameters by their PyTorch names. Frozen ones are variables that are not trainable. */
  readonly parameters: Readonly<Record<string, tf.Variable>>;
  /** The running statistics of the batch norms. */
  readonly buffers: Readonly<Record<string, tf.Variable>>;
  /**
   * Runs the network on normalized float32 images [B, H, W, C]. With `training: true` it applies dropout, normalizes by
   * the batch's statistics and updates the running ones. The default is evaluation.
   */
  forward(images_BHWC: tf.Tensor, options?: { readonly training?: boolean }): ForwardResult;
  dispose(): void;
}

/** This is PyTorch's default for the weight of a batch in a running statistic. */
const MOMENTUM = 0.1;

/**
 * Creates the variables of a network, for training it in your own loop.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * const model = createModel(iresnet({ depth: 10, widthMultiplier: 1 / 16, inputShape: [16, 16, 3] }), { seed: 1 });
 * const { embeddings_BD } = model.forward(tf.randomNormal([2, 16, 16, 3]), { training: true });
 */
export function createModel(network: Network, options: ModelOptions = {}): Model {
  const { seed = 0, dropoutSeed = seed, batchNorm = 'per-shard' } = options;
  warnOfUnknownOptions('createModel', options, { seed, dropoutSeed, batchNorm });
  const initial = new Map([...initialParameters(network, seed), ...initialBuffers(network)]);
  const variablesOf = (specs: readonly { name: string; shape: readonly number[]; trainable?: boolean }[]) =>
    Object.fromEntries(
      specs.map(({ name, shape, trainable = false }) => [
        name,
        tf.tidy(() => tf.variable(tf.tensor(initial.get(name) as Float32Array, [...shape]), trainable)),
      ]),
    );
  const [parameters, buffers] = [variablesOf(network.parameters), variablesOf(network.buffers)];
  const momenta = new Map(network.buffers.map(({ name, momentum }) => [name, momentum]));
  const recordStatistics: ForwardContext['recordStatistics'] = (...statistics) => {
    for (const { buffer, value } of statistics) {
      const [running, momentum] = [buffers[buffer] as tf.Variable, momenta.get(buffer) ?? MOMENTUM];
      running.assign(tf.add(tf.mul(running, 1 - momentum), tf.mul(value, momentum)));
    }
  };
  const warn = distinctWarnings();
  let numSteps = 0;

  return {
    parameters,
    buffers,
    forward(images_BHWC, forwardOptions = {}) {
      const { training = false } = forwardOptions;
      warnOfUnknownOptions('forward', forwardOptions, { training }, { warn });
      return tf.tidy(() => {
        const key = tf.tensor1d([dropoutSeed, training ? numSteps++ : 0], 'int32');
        const context = { parameters, buffers, training, batchNorm, dropoutSeed: key, recordStatistics };
        return { ...network.forward(images_BHWC as tf.Tensor4D, context) };
      });
    },
    dispose: () => tf.dispose([parameters, buffers]),
  };
}
