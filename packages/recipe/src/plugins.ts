import { BUILT_IN_BACKBONES } from '@circlet/backbone/built-ins';
import {
  checkOptions,
  type Definition,
  type DefinitionType,
  mustNotShadow,
  type OptionValues,
  pluginDefinition,
  type Plugins,
} from '@circlet/plugins';
import { RecipeInvalidError } from './errors.ts';
import { BUILT_IN_LOSSES, isPluginLoss, type LossRecipe, type PluginLossRecipe } from './loss-schema.ts';
import { DATA_KINDS, type WrittenRecipe } from './recipe.ts';

const BUILT_IN: Readonly<Record<DefinitionType, readonly string[]>> = {
  backbone: BUILT_IN_BACKBONES.map(({ name }) => name),
  loss: BUILT_IN_LOSSES.map(({ name }) => name),
  dataset: DATA_KINDS,
  transform: [],
};

export function isBuiltIn(type: DefinitionType, name: string): boolean {
  return BUILT_IN[type].includes(name);
}

/** The backbone `onnx` is neither built in nor a plugin's, because the recipe holds its graph. */
export function needsPlugin(type: DefinitionType, name: string): boolean {
  return !isBuiltIn(type, name) && !(type === 'backbone' && name === 'onnx');
}

/** Returns the backbone whose pretrained weights a backbone loads: resnet50 for mgn, and for most the backbone itself. */
export function pretrainedTrunk(backbone: string): string {
  return BUILT_IN_BACKBONES.find(({ name }) => name === backbone)?.weights.trunk ?? backbone;
}

/**
 * Checks the names and options in a recipe against the loaded plugins, which are users' files that
 * define backbones, losses, data sets or transforms. The result has the options' defaults, and lists these plugins and
 * their hash in place of any that it listed before.
 *
 * @throws PluginError when a name is unknown or taken twice; RecipeInvalidError with all problems of options
 */
export function resolvePlugins<R extends WrittenRecipe>(recipe: R, plugins: Plugins): R {
  for (const [type, names] of Object.entries(BUILT_IN)) mustNotShadow(plugins, type as DefinitionType, names);
  const problems: string[] = [];
  const find = (type: DefinitionType, name: string): Definition => definitionFor(recipe, plugins, type, name);
  const checkAndCollectProblems = (
    definition: Definition,
    path: string,
    given: OptionValues | undefined,
  ): OptionValues => {
    const checked = checkOptions(definition, given);
    problems.push(...checked.problems.map((problem) => `${path}.${problem}`));
    return checked.values;
  };
  const withCheckedOptions = <S extends { readonly options?: OptionValues | undefined }>(
    type: DefinitionType,
    name: string,
    path: string,
    written: S,
  ): S =>
    needsPlugin(type, name)
      ? { ...written, options: checkAndCollectProblems(find(type, name), path, written.options) }
      : written;
  const resolveLoss = (loss: LossRecipe, index: number): LossRecipe => {
    if (!isPluginLoss(loss)) return loss;
    const definition: Definition & Pick<PluginLossRecipe, 'level'> = find('loss', loss.kind);
    return {
      ...loss,
      level: definition.level ?? 'pair',
      options: checkAndCollectProblems(definition, `losses[${index}]`, loss.options),
    };
  };
  const { name, description, plugins: _files, pluginsHash: _hash, model, losses, data, ...rest } = recipe;
  const transforms = data.transforms?.map((entry, index) =>
    withCheckedOptions('transform', entry.kind, `data.transforms[${index}]`, entry),
  );
  // The keys are listed in the order in which the recipe is printed.
  const resolved = {
    name,
    description,
    ...(plugins.files.length === 0 ? {} : { plugins: plugins.files, pluginsHash: plugins.hash }),
    model: withCheckedOptions('backbone', model.backbone, 'model.options', model),
    losses: losses.map(resolveLoss),
    data: {
      ...withCheckedOptions('dataset', data.kind, 'data.options', data),
      ...(transforms === undefined ? {} : { transforms }),
    },
    ...rest,
  };
  if (problems.length > 0) throw new RecipeInvalidError(problems);
  return resolved as unknown as R;
}

/** Checks that a backbone or data set of a stored recipe is defined. @throws PluginError that says which plugins to pass */
export function mustBeDefined(recipe: WrittenRecipe, plugins: Plugins, type: DefinitionType, name: string): void {
  if (needsPlugin(type, name)) definitionFor(recipe, plugins, type, name);
}

function definitionFor(recipe: WrittenRecipe, plugins: Plugins, type: DefinitionType, name: string): Definition {
  const notLoaded = (recipe.plugins ?? []).filter((file) => !plugins.files.includes(file));
  return pluginDefinition(plugins, type, name, BUILT_IN[type], notLoaded);
}
