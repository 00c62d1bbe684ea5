import type * as z from 'zod';
import { type BackboneContext, type BackboneDefinition, defineBackbone } from './custom/define-backbone.ts';
import type { ModuleLike } from './layers/module.ts';
import type { Network } from './network.ts';

/** Describes the pretrained weight files that a backbone loads. */
interface PretrainedWeights {
  /** The library whose parameter names such files usually have. It is also the default for exports. */
  readonly names: 'insightface' | 'torchvision' | 'pretrainedmodels' | 'transformers';
  /** Another backbone that this one contains, and whose weights it therefore loads. */
  readonly trunk?: string;
  /** Matches the parameters that such a file may lack. They keep their random initial values. */
  readonly newLayers?: RegExp;
}

/** The `model` section of a recipe. `recompute` lists stages for activation checkpointing. */
type ModelKeys = { readonly width: number; readonly recompute: readonly number[] };

export interface BuiltInBackbone extends BackboneDefinition<ModelKeys> {
  readonly options: z.ZodRawShape;
  readonly weights: PretrainedWeights;
}

/** The options that every built-in backbone receives besides its own. */
interface CommonOptions extends Omit<BackboneContext<unknown>, 'options'> {
  readonly widthMultiplier: number;
  readonly recompute: readonly number[];
}

/**
 * Defines a built-in backbone, as `defineBackbone` does for a plugin. Add the result to the list in built-ins.ts.
 *
 * Its `options` become keys of a recipe's `model`. Make new ones `.optional()`: a default would appear in every recipe, and change
 * the recipes of runs that are resumed.
 */
export function defineBuiltIn<Shape extends z.ZodRawShape = Record<never, never>>(spec: {
  readonly name: string;
  readonly options?: Shape;
  readonly weights: PretrainedWeights;
  build(options: CommonOptions & { [Key in keyof Shape]: z.output<Shape[Key]> }): ModuleLike | Network;
}): BuiltInBackbone {
  const { name, options = {}, weights } = spec;
  const definition = defineBackbone<ModelKeys>({
    name,
    build({ options: model, ...sizes }) {
      const declared = Object.fromEntries(Object.entries(model).filter(([key]) => key in options));
      const common: CommonOptions = { ...sizes, widthMultiplier: model.width, recompute: model.recompute };
      return spec.build({ ...common, ...declared } as Parameters<typeof spec.build>[0]);
    },
  });
  return { ...definition, options, weights };
}
