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

/** Caches user-defined (plugin) networks, which are costly to build and are requested at every world size change. */
const lastBuilt = new WeakMap<BackboneDefinition, { readonly key: string; readonly network: Network }>();

/**
 * Returns the network that a training config (recipe) describes, with a built-in backbone or a plugin's.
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
