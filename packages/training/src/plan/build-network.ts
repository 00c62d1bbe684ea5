import {
  type BackboneDefinition,
  BUILT_IN_BACKBONES,
  type Network,
  networkFrom,
  withLinearProbe,
  withProjection,
} from '@circlet/backbone';
import { findDefinition, optionsFor } from '@circlet/plugins';
import type { ModelRecipe } from '@circlet/recipe';
import { onnxBackbone } from '@circlet/weights/onnx-backbone';

/** The networks of plugins and ONNX files are costly to build, and are requested at every change of the world size. */
const lastBuilt = new WeakMap<object, { readonly key: string; readonly network: Network }>();

/**
 * Returns the network that a recipe describes, with a built-in backbone, a plugin's or an ONNX graph.
 *
 * @param seed The recipe's seed. It decides the weights of a tfjs model that a plugin creates.
 * @throws BackboneOptionsError, PluginError
 */
export function buildNetwork(model: ModelRecipe, seed: number = 1): Network {
  const backbone = buildBackbone(model, seed);
  if (model.linearProbe === true) return withLinearProbe(backbone);
  return model.whitening === true ? withProjection(backbone, { trainable: false }) : backbone;
}

function buildBackbone(model: ModelRecipe, seed: number): Network {
  const { inputShape, embeddingDimension, onnx } = model;
  if (onnx !== undefined) {
    const options = { inputShape, embeddingDimension, output: onnx.output, recompute: model.recompute };
    return cached(onnxBackbone, [options, onnx.graph], () => onnxBackbone(onnx.graph ?? '', options));
  }
  const definition = findDefinition<BackboneDefinition>('backbone', model.backbone, BUILT_IN_BACKBONES);
  // A built-in backbone has no file, and reads its options directly from `model`.
  if (definition.file === undefined)
    return networkFrom(definition, { inputShape, embeddingDimension, options: model }, seed);
  const context = { inputShape, embeddingDimension, options: optionsFor(definition, model.options) };
  return cached(definition, [context, seed], () => networkFrom(definition, context, seed));
}

function cached(builder: object, inputs: readonly unknown[], build: () => Network): Network {
  const key = JSON.stringify(inputs);
  const last = lastBuilt.get(builder);
  const network = last?.key === key ? last.network : build();
  lastBuilt.set(builder, { key, network });
  return network;
}
