import { allKeys } from '../../../recipe/src/json-schema.ts';

/** Returns the schema's keys below a section of the recipe, without those that only hold other keys. A list counts as one key. */
export function schemaKeys(section: string): string[] {
  const keys = allKeys().filter((key) => key.startsWith(`${section}.`) && !/\.0(?:\.|$)/.test(key));
  const leaves = keys.filter((key) => !keys.some((other) => other.startsWith(`${key}.`)));
  return leaves.map((key) => key.slice(section.length + 1)).sort();
}

/** Turns keys of a section into overrides of the recipe. */
export function within<Value>(section: string, values: Record<string, Value>): Record<string, Value> {
  return Object.fromEntries(Object.entries(values).map(([key, value]) => [`${section}.${key}`, value]));
}
