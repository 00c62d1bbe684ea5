import {
  callPlugin,
  define,
  type Definition,
  describeValue,
  type OptionsSchema,
  pluginFailure,
  seedMathRandom,
} from '@circlet/plugins';
import type { Tensor, Tensor2D, Variable } from '@tensorflow/tfjs-core';
import type { ImageShape } from '../input-size.ts';
import { isModuleLike, type ModuleLike, moduleScope } from '../layers/module.ts';
import type { ForwardContext, ForwardResult, Network } from '../network.ts';
import { networkOf, networkTable } from '../network-table.ts';
import { ops, tf } from '../runtime.ts';
import { callTraced } from './call-traced.ts';

export interface BackboneContext<Options> {
  /** The recipe's `model.inputShape`: height, width and channels. */
  readonly inputShape: ImageShape;
  /** The recipe's `model.embeddingDimension`, which is the width of the output. */
  readonly embeddingDimension: number;
  /** The recipe's `model.options`, with the defaults filled in. */
  readonly options: Options;
}

export interface BackboneSpec<Options> {
  /** A recipe selects the backbone with `model.backbone: NAME`. */
  readonly name: string;
  /** A default or a schema for each key of the recipe's `model.options`. */
  readonly options?: OptionsSchema<Options>;
  /** Returns the model: a layer of `nn`, or the result of `fromLayersModel`. */
  build(context: BackboneContext<Options>): ModuleLike | Network;
}

export type BackboneDefinition<Options = unknown> = Definition & Pick<BackboneSpec<Options>, 'build'>;

/**
 * Defines a backbone: a model from normalised images [batch, height, width, channels] to embeddings [batch, embeddingDimension].
 * Export the result from a file, and pass that file with `--plugin`.
 *
 * @param spec - Its `name` in recipes, its `options` with their defaults, and `build`, which returns the model.
 * @throws PluginError (`CIRCLET_PLUGIN_DEFINITION`)
 * @example
 * export default defineBackbone({
 *   name: 'small-cnn',
 *   options: { channels: 32 },
 *   build: ({ inputShape, embeddingDimension, options: { channels } }) =>
 *     nn.sequential(
 *       nn.conv2d({ inChannels: inputShape[2], outChannels: channels, kernelSize: 3 }),
 *       nn.relu(),
 *       nn.globalPool(),
 *       nn.linear(channels, embeddingDimension),
 *     ),
 * });
 */
export function defineBackbone<Options = object>(spec: BackboneSpec<Options>): BackboneDefinition<Options> {
  return define('backbone', spec);
}

/** The trainer keeps the class weights under this name. */
const CLASS_WEIGHTS_NAME = 'head.weight';

/**
 * Builds a definition's network. A plugin's network is checked here and in each forward pass.
 *
 * @param seed Seeds `Math.random` while a plugin builds, so that all workers get the same initial weights.
 * @throws PluginError (`CIRCLET_PLUGIN_FAILED`), BackboneOptionsError
 */
export function networkFrom<Options>(
  definition: BackboneDefinition<Options>,
  context: BackboneContext<Options>,
  seed: number,
): Network {
  const { name, file } = definition;
  const { inputShape, embeddingDimension } = context;
  const network = callPlugin(definition, () => {
    using _seeded = seedMathRandom(seed);
    const built = definition.build(context);
    if (isNetwork(built)) return built;
    if (isModuleLike(built)) return moduleNetwork(built, { name, inputShape, embeddingDimension });
    const remedy = 'Return a layer of nn, or fromLayersModel(model) for a tf.LayersModel; await nothing inside build.';
    throw pluginFailure(definition, `returned ${describeValue(built)} from build. ${remedy}`);
  });
  const isBuiltIn = file === undefined;
  if (isBuiltIn) return network;
  const problem = problemOf(network, context);
  if (problem !== null) throw pluginFailure(definition, problem);
  return {
    ...network,
    name,
    inputShape,
    forward: (images, state) => checkedForward(definition, network, images, state),
  };
}

function isNetwork(value: unknown): value is Network {
  return Array.isArray((value as Partial<Network> | null | undefined)?.parameters);
}

function moduleNetwork(module: ModuleLike, info: Pick<Network, 'name' | 'inputShape' | 'embeddingDimension'>): Network {
  const table = networkTable();
  const layer = moduleScope(table).add(module, '');
  return networkOf(table, info, (images_BHWC, context) => {
    const embeddings_BD = layer(images_BHWC, context) as Tensor2D;
    return { embeddings_BD, features_BD: embeddings_BD };
  });
}

function problemOf(network: Network, { inputShape, embeddingDimension }: BackboneContext<unknown>): string | null {
  // A side of 0 stands for any size.
  if (network.inputShape.some((size, axis) => size !== 0 && size !== inputShape[axis])) {
    return `takes images [${network.inputShape.join(', ')}], but the recipe's model.inputShape is [${inputShape.join(', ')}]. Make them equal.`;
  }
  if (network.embeddingDimension !== embeddingDimension) {
    return `gives ${network.embeddingDimension} dimensions, but the recipe's model.embeddingDimension is ${embeddingDimension}. Make them equal.`;
  }
  const names = [...network.parameters, ...network.buffers].map(({ name }) => name);
  if (names.includes(CLASS_WEIGHTS_NAME))
    return `has a parameter ${CLASS_WEIGHTS_NAME}, which is the name of the class weights. Rename the layer head, for example to fc.`;
  const duplicate = names.find((name, index) => names.indexOf(name) !== index);
  if (duplicate !== undefined) return `has two parameters named ${duplicate}. Rename one of the layers.`;
  return network.parameters.some(({ trainable }) => trainable)
    ? null
    : 'has no trainable parameter. Add a layer with weights, or unfreeze one.';
}

/** Runs a plugin's forward pass, and rejects mistakes that would silently spoil training, such as an undeclared weight. */
function checkedForward(
  definition: Definition,
  network: Network,
  images_BHWC: Parameters<Network['forward']>[0],
  context: ForwardContext,
): ForwardResult {
  // A batch norm that trains records its statistics, so a buffer that stays in this set belongs to one that never ran.
  const unrecorded = new Set(
    network.buffers.map(({ name }) => name).filter((name) => ops.usesBatchStatistics(context, name)),
  );
  const recordStatistics: ForwardContext['recordStatistics'] = (mean, variance) => {
    for (const { buffer } of [mean, variance]) unrecorded.delete(buffer);
    context.recordStatistics?.(mean, variance);
  };
  const refuseTrainable = (variable: Variable): Tensor => {
    if (!context.training || !variable.trainable) return variable;
    throw new Error(
      'it reads a trainable tf.variable, which would not be trained. Declare the weight with nn.parameter in an nn.module, wrap a layers model in fromLayersModel, or keep it constant with tf.variable(value, false).',
    );
  };
  const forward = (): ForwardResult => network.forward(images_BHWC, { ...context, recordStatistics });
  const result = callTraced(definition, forward, refuseTrainable);
  const output: unknown = result.embeddings_BD;
  const expected = [images_BHWC.shape[0], network.embeddingDimension];
  if (
    !(output instanceof tf.Tensor) ||
    output.dtype !== 'float32' ||
    (output as Tensor).shape.join() !== expected.join()
  ) {
    throw pluginFailure(
      definition,
      `returned ${describeValue(output)}, but embeddings must be float32 [${expected.join(', ')}], which is [batch, model.embeddingDimension].`,
    );
  }
  const [unused] = unrecorded;
  if (unused !== undefined)
    throw pluginFailure(definition, `never calls the batch norm that owns ${unused}. Call it or remove it.`);
  return result;
}
