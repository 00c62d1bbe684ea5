import { messageOf } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { describeValue, isPluginError, PluginDefinitionError, PluginFailedError } from './errors.ts';

export type DefinitionType = 'backbone' | 'loss' | 'dataset' | 'transform';

/** A named backbone, loss, data set or transform. It is built in, or exported by a plugin, which is a user's file. */
export interface Definition {
  readonly defines: DefinitionType;
  /** Recipes select the definition by this name. */
  readonly name: string;
  /** Each option's default or schema; see {@link OptionsSchema}. */
  readonly options?: object;
  /** The plugin file that exports it. The loader sets this; built-in definitions have none. */
  readonly file?: string;
  /** The hash of that file and of the local files that it imports, as they were when they were loaded. */
  readonly sourceHash?: string;
}

/** The query parameter that marks the URLs of a plugin's own modules. Its value is the hash of their source. */
export const PLUGIN_MARK = 'circlet-plugin';

/** The function that each type must have, and the other keys that it may have. */
const KEYS: Readonly<Record<DefinitionType, readonly [required: string, ...optional: string[]]>> = {
  backbone: ['build'],
  loss: ['build', 'level'],
  dataset: ['open', 'read'],
  transform: ['apply'],
};

/** Checks what a user passed to a `define…` function and tags it. @throws PluginError (`CIRCLET_PLUGIN_DEFINITION`) */
export function define<Spec extends { readonly name: string }>(type: DefinitionType, spec: Spec): Spec & Definition {
  const reject = (problem: string): never => {
    const caller = `define${type.charAt(0).toUpperCase()}${type.slice(1)}`;
    throw new PluginDefinitionError(`${caller}: ${problem}`);
  };
  const [required] = KEYS[type];
  if (typeof spec !== 'object' || spec === null) {
    reject(`expected one object { name, ${required} }, got ${describeValue(spec)}`);
  }
  const fields = spec as Readonly<Record<string, unknown>>;
  const { name, options = {}, level = 'pair', read } = fields;
  if (typeof name !== 'string' || !/^[a-z][\w.-]{0,63}$/i.test(name)) {
    reject(`expected a name of letters, digits and hyphens, such as "my-${type}", got ${describeValue(name)}`);
  }
  const keys = ['name', 'options', ...KEYS[type]];
  const unknown = Object.keys(fields).find((key) => !keys.includes(key));
  if (unknown !== undefined) reject(`unknown key ${unknown}; expected ${keys.join(', ')}`);
  const functionKeys = read === undefined ? [required] : [required, 'read'];
  for (const key of functionKeys) {
    if (typeof fields[key] !== 'function') reject(`expected a function as ${key}, got ${describeValue(fields[key])}`);
  }
  // `~standard` marks a schema of Zod or a similar library. One schema for all options together is not accepted.
  if (typeof options !== 'object' || options === null || Array.isArray(options) || '~standard' in options) {
    reject('expected options with a default or a schema for each key, such as { margin: 0.2, k: z.int().default(4) }');
  }
  // A loss's level says whether it compares samples with each other or with class weights.
  if (level !== 'pair' && level !== 'class') reject(`expected "pair" or "class" as level, got ${describeValue(level)}`);
  return { ...spec, defines: type };
}

export function isDefinition(value: unknown): value is Definition {
  const type = (value as Partial<Definition> | null | undefined)?.defines;
  return typeof type === 'string' && Object.hasOwn(KEYS, type);
}

/** Returns the error for a definition that broke its contract. `problem` continues the sentence "the loss my-loss …". */
export function pluginFailure(
  { defines, name, file }: Definition,
  problem: string,
  cause?: unknown,
): PluginFailedError {
  const location = locationInPlugin(cause) ?? file;
  const message = `the ${defines} ${name}${location === undefined ? '' : ` (${location})`} ${problem}`;
  return new PluginFailedError(message, cause === undefined ? {} : { cause });
}

/**
 * Runs a definition's code, which may be asynchronous. What a plugin throws becomes a PluginError with the user's file and line. The
 * errors of built-in definitions pass unchanged.
 */
export function callPlugin<T>(definition: Definition, call: () => T): T {
  if (definition.file === undefined) return call();
  const rethrow = (error: unknown): never => {
    throw isPluginError(error) ? error : pluginFailure(definition, `failed: ${messageOf(error)}`, error);
  };
  // The plugin's stack frame lies below those of tfjs, which alone would fill the default limit of ten frames.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = Math.max(stackTraceLimit, 40);
  try {
    const result = call();
    return isInstance(result, Promise) ? (result.catch(rethrow) as T) : result;
  } catch (error) {
    return rethrow(error);
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** Returns the innermost `file:line` of an error's stack that lies in a plugin. */
export function locationInPlugin(error: unknown): string | undefined {
  const stack = isInstance(error, Error) ? (error.stack ?? '') : '';
  const [, path, line] = new RegExp(`file://(\\S+)\\?${PLUGIN_MARK}=\\w+:(\\d+)`).exec(stack) ?? [];
  return path === undefined ? undefined : `${decodeURIComponent(path)}:${line ?? ''}`;
}
