import {
  type BackboneDefinition,
  BUILT_IN_BACKBONES,
  type Network,
  networkFrom,
  withLinearProbe,
} from '@circlet/backbone';
import { findDefinition, optionsFor } from '@circlet/plugins';
import type { ModelRecipe } from '@circlet/recipe';

/** Every resize builds a new training plan, and a plugin's `build` may allocate a whole tfjs model, so its last network is kept. */
const lastBuilt = new WeakMap<BackboneDefinition, { readonly key: string; readonly network: Network }>();

/**
 * Returns the network that a recipe describes, built in or of an active plugin.
 *
 * @param seed The recipe's seed. It decides the weights of a tfjs model that a plugin creates.
 * @throws BackboneOptionsError, PluginError
 */
export function buildNetwork(model: ModelRecipe, seed: number = 1): Network {
  const backbone = buildBackbone(model, seed);
  return model.linearProbe === true ? withLinearProbe(backbone) : backbone;
}

function buildBackbone(model: ModelRecipe, seed: number): Network {
  const definition = findDefinition<BackboneDefinition>('backbone', model.backbone, BUILT_IN_BACKBONES);
  const { inputShape, embeddingDimension } = model;
  // A built-in backbone has no file, and reads its options directly from `model`.
  if (definition.file === undefined)
    return networkFrom(definition, { inputShape, embeddingDimension, options: model }, seed);
  const context = { inputShape, embeddingDimension, options: optionsFor(definition, model.options) };
  const key = JSON.stringify([context, seed]);
  const last = lastBuilt.get(definition);
  const network = last?.key === key ? last.network : networkFrom(definition, context, seed);
  lastBuilt.set(definition, { key, network });
  return network;
}
