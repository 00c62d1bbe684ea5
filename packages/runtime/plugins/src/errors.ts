import { CircletError } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';

/** The base of this package's errors. */
abstract class PluginError extends CircletError {
  abstract override readonly code: `CIRCLET_PLUGIN_${string}`;
}

/** A plugin file is missing, or importing it failed. */
export class PluginLoadError extends PluginError {
  readonly code = 'CIRCLET_PLUGIN_LOAD';
}

/** A plugin exports no valid definition, or takes a name that is taken. */
export class PluginDefinitionError extends PluginError {
  readonly code = 'CIRCLET_PLUGIN_DEFINITION';
}

/** A recipe needs a plugin that the user of this process has not named. */
export class PluginMissingError extends PluginError {
  readonly code = 'CIRCLET_PLUGIN_MISSING';
}

/** This process's plugins are not the same as the run's. */
export class PluginDiffersError extends PluginError {
  readonly code = 'CIRCLET_PLUGIN_DIFFERS';
}

/** A plugin's code threw, or returned something that breaks its contract. */
export class PluginFailedError extends PluginError {
  readonly code = 'CIRCLET_PLUGIN_FAILED';
}

/** Tells a PluginError by its code, because it may come from another copy of this package. */
export function isPluginError(error: unknown): error is CircletError {
  return String((error as { code?: unknown } | null)?.code).startsWith('CIRCLET_PLUGIN_');
}

/** Describes a value that a plugin gave, for a message: `a float32 tensor [8, 4]`, `a promise`, `undefined`. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 80));
  if (typeof value === 'function') return 'a function';
  if (typeof value !== 'object' || value === null) return String(value);
  if (isInstance(value, Promise)) return 'a promise';
  if (Array.isArray(value)) return `an array of ${value.length}`;
  if (ArrayBuffer.isView(value)) return `a ${value.constructor.name} of ${value.byteLength} bytes`;
  const { shape, dtype } = value as { shape?: unknown; dtype?: unknown };
  if (Array.isArray(shape) && typeof dtype === 'string') return `a tensor [${shape.join(', ')}] of ${dtype}`;
  return `an object { ${Object.keys(value).slice(0, 6).join(', ')} }`;
}
