import { batchNormInference, batchNormTraining, biasAdd, conv2d, usesBatchStatistics } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { BackboneOptionsError } from '../errors.ts';
import { bufferOf, dropout, parameterOf } from '../layers/layers.ts';
import type { ModuleScope } from '../layers/module.ts';
import type { ForwardContext, ParameterRole } from '../network.ts';
import type { LayerWeight, TfjsLayer } from './layers-model-types.ts';

export interface ConvertedLayer {
  run(inputs: readonly tf.Tensor[], context: ForwardContext, callArgs?: object): readonly tf.Tensor[];
  /** Returns the terms that the layer's regularizers add to the loss. */
  penalties(context: ForwardContext): tf.Scalar[];
}

/** The names that PyTorch has for the weights of tfjs-layers, and their roles in weight decay. Any other weight keeps its name. */
const WEIGHTS: Readonly<Record<string, readonly [name: string, role: ParameterRole]>> = {
  kernel: ['weight', 'weight'],
  depthwise_kernel: ['depthwise_weight', 'weight'],
  pointwise_kernel: ['pointwise_weight', 'weight'],
  bias: ['bias', 'bias'],
  gamma: ['weight', 'norm-scale'],
  beta: ['bias', 'norm-offset'],
  alpha: ['weight', 'prelu'],
};

const STATISTICS: Readonly<Record<string, string>> = { moving_mean: 'running_mean', moving_variance: 'running_var' };

/** These layers draw random numbers in JavaScript. A training step is traced once, so it would reuse one draw. */
const RANDOM_LAYERS = /^(?:Gaussian(?:Noise|Dropout)|AlphaDropout|SpatialDropout\dD|Random\w+)$/;

/** Returns a weight of the layer by its tfjs name, or undefined if the layer has none of that name. */
type WeightOf = (key: string, context: ForwardContext) => tf.Tensor | undefined;

type Forward = (x: tf.Tensor, context: ForwardContext) => tf.Tensor;

/**
 * Converts one tfjs (Keras-style) layer to a function of the weights that each forward pass supplies, like
 * `torch.func.functional_call`, and registers its current weights in `scope`. Most layers run their own `call`. Batch
 * norm and dropout cannot, because they change state, and Circlet's kernels are faster for a few others.
 *
 * @throws BackboneOptionsError for a layer that cannot be trained this way
 */
export function convertLayer(
  layer: TfjsLayer,
  path: string,
  scope: ModuleScope,
  trainable: ReadonlySet<LayerWeight>,
): ConvertedLayer {
  const kind = layer.getClassName();
  const config = layer.getConfig();
  const reject = (problem: string): never => {
    throw new BackboneOptionsError('fromLayersModel', [`the layer ${layer.name} (${kind}) ${problem}`]);
  };
  if (RANDOM_LAYERS.test(kind))
    reject('draws random numbers that a compiled step cannot repeat; use a dropout layer instead');
  if (config['noiseShape'] != null) reject('has a noiseShape, which is not supported; leave it out');
  const isBatchNorm = kind === 'BatchNormalization';
  // Each tfjs weight gets a function that looks up its tensor in the current forward pass.
  const tensorGetters = new Map<LayerWeight, (context: ForwardContext) => tf.Tensor>();
  const weightsByTfjsName = new Map<string, LayerWeight>();
  for (const weight of layer.weights) {
    if (weight.constraint != null) reject('has a weight constraint, which the optimizer would not apply; remove it');
    const key = weight.originalName.split('/').at(-1) ?? '';
    const values = Float32Array.from(weight.read().dataSync());
    weightsByTfjsName.set(key, weight);
    if (isBatchNorm && key in STATISTICS) {
      // In tfjs, `momentum` weights the old running statistic. In PyTorch it weights the new batch's.
      const momentum = 1 - Number(config['momentum']);
      const name = scope.table.buffer(`${path}.${STATISTICS[key]}`, weight.shape, values, momentum);
      tensorGetters.set(weight, (context) => bufferOf(context, name));
    } else {
      const [torchName, role] = WEIGHTS[key] ?? [key, weight.shape.length > 1 ? 'weight' : 'bias'];
      const options = { trainable: trainable.has(weight) };
      const name = scope.table.parameter(
        `${path}.${torchName}`,
        weight.shape,
        role,
        { kind: 'values', values },
        options,
      );
      tensorGetters.set(weight, (context) => parameterOf(context, name));
    }
  }
  const weightOf: WeightOf = (key, context) => tensorGetters.get(weightsByTfjsName.get(key) as LayerWeight)?.(context);
  // While `body` runs, the layer reads the tensors of this forward pass in place of its own variables.
  const withWeights = <T>(context: ForwardContext, body: () => T): T => {
    for (const [weight, read] of tensorGetters) weight.read = () => read(context);
    try {
      return body();
    } finally {
      // The method lives on the prototype; the own property only shadowed it.
      for (const weight of tensorGetters.keys()) delete (weight as Partial<LayerWeight>).read;
    }
  };
  // `forward` stays null for a layer that runs its own `call`.
  let forward: Forward | null = null;
  if (isBatchNorm) forward = batchNorm(path, config, weightOf, reject);
  else if (kind === 'Dropout') forward = dropout(Number(config['rate']), scope.nextRandomIndex());
  else if (kind === 'Conv2D' || kind === 'Dense') forward = convOrDense(layer, config, weightOf);
  return {
    run(inputs, context, callArgs) {
      const [first] = inputs as [tf.Tensor];
      if (forward !== null) return [forward(first, context)];
      const kwargs = { ...callArgs, training: context.training };
      return [withWeights(context, () => layer.call(inputs.length === 1 ? first : [...inputs], kwargs))].flat();
    },
    penalties: (context) => withWeights(context, () => layer.calculateLosses()),
  };
}

/** Returns a dense layer or a convolution, and null for one with two different strides or with channels first. */
function convOrDense(layer: TfjsLayer, config: Readonly<Record<string, unknown>>, weightOf: WeightOf): Forward | null {
  const [stride = 1, otherStride = stride] = [config['strides'] ?? 1].flat() as number[];
  const dilation = (config['dilationRate'] ?? 1) as number | [number, number];
  if (stride !== otherStride || config['dataFormat'] === 'channelsFirst') return null;
  const padding = config['padding'] as 'same' | 'valid';
  return (x, context) => {
    const kernel = weightOf('kernel', context) as tf.Tensor;
    const bias = weightOf('bias', context) as tf.Tensor1D | undefined;
    let y: tf.Tensor;
    if (kernel.rank === 4) {
      y = conv2d(x as tf.Tensor4D, kernel as tf.Tensor4D, { stride, padding, dilation });
      if (bias !== undefined) y = biasAdd(y as tf.Tensor4D, bias);
    } else {
      y = tf.matMul(x.rank === 2 ? x : tf.reshape(x, [-1, kernel.shape[0] ?? 1]), kernel);
      if (bias !== undefined) y = tf.add(y, bias);
      if (x.rank !== 2) y = tf.reshape(y, [...x.shape.slice(0, -1), -1]);
    }
    return layer.activation?.apply(y) ?? y;
  };
}

/** Converts a tfjs-layers BatchNormalization layer to a forward function that uses Circlet's batch norm ops. */
function batchNorm(
  path: string,
  config: Readonly<Record<string, unknown>>,
  weightOf: WeightOf,
  reject: (problem: string) => never,
): Forward {
  const [axis, epsilon] = [Number(config['axis']), Number(config['epsilon'])];
  return (input, context) => {
    if (axis !== -1 && axis !== input.rank - 1) reject(`normalises axis ${axis}, but only the last axis is supported`);
    const channels = input.shape.at(-1) ?? 1;
    const x = input.rank === 2 || input.rank === 4 ? input : tf.reshape(input, [-1, channels]);
    const inInputShape = (y: tf.Tensor): tf.Tensor => (x === input ? y : tf.reshape(y, input.shape));
    const vector = (key: string, fillIfMissing = 0): tf.Tensor1D =>
      (weightOf(key, context) as tf.Tensor1D | undefined) ??
      tf.tensor1d(new Float32Array(channels).fill(fillIfMissing));
    const [scale, offset] = [vector('gamma', 1), vector('beta')];
    if (!usesBatchStatistics(context, `${path}.running_mean`)) {
      return inInputShape(
        batchNormInference(x, scale, offset, vector('moving_mean'), vector('moving_variance'), { epsilon }),
      );
    }
    const synchronised = context.batchNorm === 'synchronised';
    const { y, mean, variance } = batchNormTraining(x, scale, offset, { epsilon, synchronised });
    // `variance` is unbiased, but tfjs keeps the biased one, which is (n − 1)/n of it. With SyncBatchNorm, n is not
    // known here, so the variance stays unbiased.
    const count = x.size / channels;
    const recorded = synchronised ? variance : tf.mul(variance, (count - 1) / count);
    context.recordStatistics?.(
      { buffer: `${path}.running_mean`, value: mean },
      { buffer: `${path}.running_var`, value: recorded },
    );
    return inInputShape(y);
  };
}
