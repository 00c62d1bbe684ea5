import { fp32 } from '@circlet/ops';
import { describeValue } from '@circlet/plugins';
import * as tf from '@tensorflow/tfjs-core';
import { BackboneOptionsError } from '../errors.ts';
import { childPath, moduleScope } from '../layers/module.ts';
import type { ForwardContext, Network } from '../network.ts';
import { networkTable } from '../network-table.ts';
import { type ConvertedLayer, convertLayer } from './convert-layer.ts';
import type { SymbolicValue, TfjsLayer, TfjsModel } from './layers-model-types.ts';

/** A `tf.LayersModel` or `tf.Sequential`. */
export interface LayersModelLike {
  readonly inputs: readonly unknown[];
  readonly outputs: readonly unknown[];
  readonly layers: readonly unknown[];
}

/**
 * Turns a tfjs layers model into a backbone for the compiled, data-parallel training step. Training starts from the model's current
 * weights and moving statistics, leaves frozen layers as they are, and adds the weight regularizers to the loss. The model itself is
 * not changed.
 *
 * @param model It has one input [batch, height, width, channels] and one output [batch, embeddingDimension].
 * @returns What the `build` function of `defineBackbone` returns.
 * @throws BackboneOptionsError (`CIRCLET_BACKBONE_OPTIONS`) that names what is not supported
 * @example
 * import { loadLayersModel } from '@tensorflow/tfjs';
 * const model = await loadLayersModel(import.meta.resolve('./saved/model.json'));
 * export default defineBackbone({ name: 'my-model', build: () => fromLayersModel(model) });
 */
export function fromLayersModel(model: LayersModelLike): Network {
  const root = checkedModel(model);
  const [input, output] = [root.inputs[0], root.outputs[0]] as [SymbolicValue, SymbolicValue];
  // Converting a layer registers its weights in `table`. A layer that is used in several places is converted once.
  const table = networkTable();
  const scope = moduleScope(table);
  const trainable = new Set(root.trainableWeights);
  const converted = new Map<TfjsLayer, ConvertedLayer>();
  const convertLayers = ({ layers }: TfjsModel, path: string): void =>
    layers.forEach((layer, index) => {
      const layerPath = childPath(path, stableName(layer, index));
      if (isModel(layer)) convertLayers(layer, layerPath);
      else if (!converted.has(layer)) converted.set(layer, convertLayer(layer, layerPath, scope, trainable));
    });
  convertLayers(root, '');

  const [, height, width, channels] = input.shape;
  return {
    name: 'layers-model',
    // An image dimension that the model does not fix is given as 0.
    inputShape: [height ?? 0, width ?? 0, channels ?? 0],
    embeddingDimension: output.shape[1] as number,
    parameters: table.parameters,
    buffers: table.buffers,
    folded: table.folded(), // Evaluation reads these. No batch norm is folded here, so they are the plain tensors.
    forward(images_BHWC, context) {
      const [embeddings_BD] = runModel(root, [images_BHWC], converted, context) as [tf.Tensor2D];
      const result = { embeddings_BD, features_BD: embeddings_BD };
      if (!context.training) return result;
      return fp32(() => {
        const penalties = [...converted.values()].flatMap((layer) => layer.penalties(context));
        return penalties.length === 0 ? result : { ...result, penalty: tf.addN(penalties) };
      });
    },
  };
}

/**
 * Runs a model's graph, in which a symbolic tensor names the layer and the symbolic inputs that produce it. Each output
 * is evaluated depth-first with memoization, and a nested model is run by a recursive call.
 */
function runModel(
  { inputs, outputs }: TfjsModel,
  inputTensors: readonly tf.Tensor[],
  converted: ReadonlyMap<TfjsLayer, ConvertedLayer>,
  context: ForwardContext,
): tf.Tensor[] {
  const tensors = new Map(inputs.map((symbolic, index) => [symbolic, inputTensors[index] as tf.Tensor]));
  // A layer call with several outputs must run only once. Its outputs share one `inputs` array, which is the key.
  const calls = new Map<SymbolicValue['inputs'], { layer: TfjsLayer; results: readonly tf.Tensor[] }>();
  const evaluate = (symbolic: SymbolicValue): tf.Tensor => {
    const cached = tensors.get(symbolic);
    if (cached !== undefined) return cached;
    const { sourceLayer: layer, callArgs, outputTensorIndex = 0 } = symbolic;
    let call = calls.get(symbolic.inputs);
    // The layer is compared too, because two layers may have been applied to the same array.
    if (call?.layer !== layer) {
      const operands = symbolic.inputs.map(evaluate);
      const results = isModel(layer)
        ? runModel(layer, operands, converted, context)
        : (converted.get(layer) as ConvertedLayer).run(operands, context, callArgs);
      call = { layer, results };
      calls.set(symbolic.inputs, call);
    }
    const result = call.results[outputTensorIndex] as tf.Tensor;
    tensors.set(symbolic, result);
    return result;
  };
  return outputs.map(evaluate);
}

function isModel(layer: unknown): layer is TfjsModel {
  return Array.isArray((layer as Partial<TfjsModel> | null | undefined)?.layers);
}

function checkedModel(model: unknown): TfjsModel {
  const reject = (problem: string): never => {
    throw new BackboneOptionsError('fromLayersModel', [problem]);
  };
  if (!isModel(model)) return reject(`expected a tf.LayersModel, got ${describeValue(model)}`);
  const shapes = (values: readonly SymbolicValue[] = []): string =>
    values.map(({ shape }) => `[${['batch', ...shape.slice(1).map(String)].join(', ')}]`).join(' and ') || 'none';
  const { inputs, outputs } = model as Partial<TfjsModel>;
  if (inputs?.length !== 1 || inputs[0]?.shape.length !== 4) {
    reject(`expected one input [batch, height, width, channels], got ${shapes(inputs)}`);
  }
  if (outputs?.length !== 1 || outputs[0]?.shape.length !== 2 || outputs[0].shape[1] === null) {
    reject(
      `expected one output [batch, embeddingDimension], got ${shapes(outputs)}; end the model with pooling or flatten, and a dense layer`,
    );
  }
  return model;
}

/**
 * Returns a layer's name for checkpoints. tfjs numbers unnamed layers by a global counter, which depends on what else
 * the process has built, so such a layer is named by its class and position instead.
 */
function stableName(layer: TfjsLayer, index: number): string {
  const kind = layer.getClassName();
  const isGenerated = isModel(layer)
    ? /^(?:sequential_|model|functional)\d+$/.test(layer.name)
    : new RegExp(`_${kind}\\d+$`).test(layer.name);
  return isGenerated ? `${kind.toLowerCase()}_${index}` : layer.name.replaceAll('/', '.');
}
