import * as z from 'zod';
import { ALIASES } from './aliases.ts';
import { recipeSchema } from './schema.ts';

/** The part of JSON Schema that the recipe's schema uses. */
interface Schema {
  readonly type?: string | readonly string[];
  readonly properties?: Record<string, Schema>;
  readonly description?: string;
  readonly default?: unknown;
  readonly items?: Schema | boolean;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
}

/** Returns the JSON Schema of a recipe file, for editors. It is committed as `recipe.schema.json`. */
export function recipeJsonSchema(): Record<string, unknown> {
  const root = schemaWithoutAliases();
  for (const { section, alias, key } of ALIASES) {
    const { properties = {} } = section.reduce((outer, name) => outer.properties?.[name] ?? {}, root);
    const { default: _default, ...schema } = properties[key] ?? {};
    properties[alias] = { ...schema, description: `Another name for ${key}.` };
  }
  return { title: 'Circlet recipe', ...root };
}

function schemaWithoutAliases(): Schema {
  return z.toJSONSchema(recipeSchema, { io: 'input' }) as Schema;
}

/** The schema is cached, because every validation error of a recipe looks keys up in it. */
let rootSchema: Schema | undefined;

/**
 * Returns the keys that the schema allows at a path, each with its enumerated values, if it has any.
 * @param kind narrows a discriminated union to the branch with this `kind`
 */
export function keysAt(path: readonly PropertyKey[], kind?: string): Map<string, unknown[]> {
  const branches = branchesAt(path);
  const fitting = branches.filter(({ properties }) => fixedValues(properties?.['kind']).includes(kind));
  const keys = new Map<string, unknown[]>();
  for (const { properties } of fitting.length > 0 ? fitting : branches) {
    for (const [key, schema] of Object.entries(properties ?? {})) {
      keys.set(key, [...(keys.get(key) ?? []), ...fixedValues(schema)]);
    }
  }
  return keys;
}

/** Tells whether the schema at a path allows only free text, such as a file name or a pattern, and possibly `null`. */
export function isTextAt(path: readonly PropertyKey[]): boolean {
  const branches = branchesAt(path).filter(({ type }) => type !== 'null');
  const isText = (schema: Schema): boolean =>
    fixedValues(schema).length === 0 && [schema.type].flat().every((type) => type === 'string' || type === 'null');
  return branches.length > 0 && branches.every(isText);
}

/** Returns every dotted key of a recipe, those nearest the top first. A list's keys are given for its entry 0. */
export function allKeys(): string[] {
  const paths: PropertyKey[][] = [[]];
  // This is a breadth-first search: the loop also visits the paths that it appends.
  for (const path of paths) {
    paths.push(...[...keysAt(path).keys()].map((key) => [...path, key]));
    if (keysAt([...path, 0]).size > 0) paths.push([...path, 0]);
  }
  return paths.slice(1).map((path) => path.join('.'));
}

/** Returns the schemas that a value at this path may have, one for each branch of the unions on the way. */
function branchesAt(path: readonly PropertyKey[]): Schema[] {
  rootSchema ??= schemaWithoutAliases();
  let branches = flatten([rootSchema]);
  for (const part of path) {
    branches = flatten(
      branches.flatMap(({ items, properties = {} }) => {
        const key = String(part);
        const next = typeof part === 'number' ? items : Object.hasOwn(properties, key) ? properties[key] : undefined;
        // A tuple has `items: false`, which is no schema object.
        return typeof next === 'object' ? [next] : [];
      }),
    );
  }
  return branches;
}

function flatten(schemas: readonly Schema[]): Schema[] {
  return schemas.flatMap((schema) => {
    const inner = schema.anyOf ?? schema.oneOf;
    return inner === undefined ? [schema] : flatten(inner);
  });
}

function fixedValues(schema: Schema | undefined): unknown[] {
  if (schema === undefined) return [];
  return flatten([schema]).flatMap((one) => ('const' in one ? [one.const] : [...(one.enum ?? [])]));
}
