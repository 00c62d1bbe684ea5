import { recipeJsonSchema } from '../../../packages/recipe/src/json-schema.ts';
import { code, page, prose, table } from './markdown.ts';

/** The part of JSON Schema that the recipe uses. */
interface Schema {
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly default?: unknown;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema | boolean;
  readonly prefixItems?: readonly Schema[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly exclusiveMinimum?: number;
  readonly exclusiveMaximum?: number;
}

const HEADER = ['Key', 'Type', 'Default', 'Description'];

export function recipePage(): string {
  const recipe = recipeJsonSchema() as Schema;
  const keys = Object.entries(recipe.properties ?? {});
  const sections = keys.filter(([, schema]) => objectsIn(schema).length > 0);
  const topLevel = keys.map(([key, schema]) => rowOf(key, schema, recipe.required?.includes(key) ?? false));
  return page('Recipe keys', 'the schema in `packages/recipe/src`', [
    'A recipe is a YAML file that describes a training run. Override any key with `--set`, as in `--set=optimizer.learningRate=0.01` or `--set=losses.0.margin=0.25`. `N` stands for an index in a list.',
    table(HEADER, topLevel),
    ...sections.flatMap(([key, schema]) => [`## ${key}`, ...sectionOf(key, schema)]),
  ]);
}

/** A section with several kinds lists the keys that all share, and then the other keys of each kind. */
function sectionOf(key: string, schema: Schema): string[] {
  const variants = objectsIn(schema).map((object) => ({ object, rows: rowsOf(pathBelow(key, schema), object) }));
  const isShared = (row: string[]): boolean => variants.every(({ rows }) => rows.some((r) => r.join() === row.join()));
  const shared = table(HEADER, variants[0]?.rows.filter(isShared) ?? []);
  if (variants.length === 1) return [shared];
  return [
    'Every `kind` takes these keys.',
    shared,
    ...variants.flatMap(({ object, rows }) => [
      `### ${key}: ${typeOf(object.properties?.['kind'] ?? {}).replaceAll('`', '')}`,
      table(
        HEADER,
        rows.filter((row) => !isShared(row)),
      ),
    ]),
  ];
}

function rowsOf(path: string, object: Schema): string[][] {
  return Object.entries(object.properties ?? {}).flatMap(([name, schema]) => {
    const key = `${path}.${name}`;
    const nested = objectsIn(schema).flatMap((inner) => rowsOf(pathBelow(key, schema), inner));
    const distinct = [...Map.groupBy(nested, (row) => row.join())].flatMap(([, rows]) => rows.slice(0, 1));
    return [rowOf(key, schema, object.required?.includes(name) ?? false), ...distinct];
  });
}

function rowOf(key: string, schema: Schema, isRequired: boolean): string[] {
  if (schema.description === undefined) throw new Error(`The recipe key ${key} needs a .describe() in its schema.`);
  const fallback = 'default' in schema ? code(JSON.stringify(schema.default)) : '';
  return [code(key), typeOf(schema), isRequired ? 'required' : fallback, prose(schema.description)];
}

function pathBelow(key: string, schema: Schema): string {
  return branchesOf(schema).some(({ type }) => type === 'array') ? `${key}.N` : key;
}

function branchesOf(schema: Schema): Schema[] {
  return (schema.anyOf ?? schema.oneOf)?.flatMap(branchesOf) ?? [schema];
}

/** Returns the mappings with known keys that a value, or an entry of a list, may be. */
function objectsIn(schema: Schema): Schema[] {
  return branchesOf(schema).flatMap((branch) => {
    if (typeof branch.items === 'object') return objectsIn(branch.items);
    return branch.properties === undefined ? [] : [branch];
  });
}

function typeOf(schema: Schema): string {
  const types = branchesOf(schema).flatMap((branch) => {
    const values = 'const' in branch ? [branch.const] : branch.enum;
    if (values !== undefined) return values.map((value) => code(String(value)));
    if (branch.prefixItems !== undefined) return `list of ${branch.prefixItems.length}`;
    if (typeof branch.items === 'object') return `list of ${typeOf(branch.items)}`;
    return [branch.type ?? 'any'].flat().map((type) => {
      if (type === 'number' || type === 'integer') return `${type} ${rangeOf(branch)}`.trim();
      return { object: 'mapping', null: code('null') }[type] ?? type;
    });
  });
  return [...new Set(types)].join(', ');
}

function rangeOf({ minimum, maximum, exclusiveMinimum, exclusiveMaximum }: Schema): string {
  const bounds = Object.entries({ '≥': minimum, '>': exclusiveMinimum, '≤': maximum, '<': exclusiveMaximum });
  return bounds
    .filter(([, bound]) => bound !== undefined && Math.abs(bound) < Number.MAX_SAFE_INTEGER)
    .map(([sign, bound]) => `${sign} ${bound}`)
    .join(' and ');
}
