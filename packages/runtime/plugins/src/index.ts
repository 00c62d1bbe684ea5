export { callPlugin, define, type Definition, type DefinitionType, pluginFailure } from './definition.ts';
export { describeValue, isPluginError, PluginFailedError } from './errors.ts';
export type { Plugins } from './load.ts';
export { checkOptions, optionsFor, type OptionsSchema, type OptionValues } from './options.ts';
export {
  activePlugins,
  findDefinition,
  mustMatchPlugins,
  mustNotShadow,
  pluginDefinition,
  usePlugins,
} from './registry.ts';
export { seedMathRandom } from './seeded-random.ts';
