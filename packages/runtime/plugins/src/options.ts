import { isDeepEqual, isInstance } from '@circlet/common/internal/realms';
import { type Definition, pluginFailure } from './definition.ts';
import { describeValue } from './errors.ts';

/** The part of the Standard Schema interface that is needed here. Zod, Valibot and ArkType implement it. */
interface StandardSchema<Value> {
  readonly '~standard': {
    readonly types?: { readonly output: Value } | undefined;
    readonly validate: (value: unknown) => unknown;
  };
}

interface Validation {
  readonly value?: unknown;
  readonly issues?: readonly { readonly message: string }[];
}

/** A plugin declares each option by a schema such as `z.int().default(4)`, or by a default that also fixes its type. */
export type OptionsSchema<Options> = { readonly [Key in keyof Options]: StandardSchema<Options[Key]> | Options[Key] };

export type OptionValues = Readonly<Record<string, unknown>>;

/** Validates a recipe's options and fills in the defaults. Returns them, and a line `key: …` for each problem. */
export function checkOptions(
  definition: Definition,
  given: OptionValues = {},
): { readonly values: OptionValues; readonly problems: readonly string[] } {
  const schemas = Object.entries(definition.options ?? {});
  const declaredKeys = schemas.map(([key]) => key);
  const problems = Object.keys(given)
    .filter((key) => !declaredKeys.includes(key))
    .map((key) => `${key}: unknown option; ${definition.name} has ${declaredKeys.join(', ') || 'none'}`);
  const values: Record<string, unknown> = {};
  for (const [key, schema] of schemas) {
    const input = Object.hasOwn(given, key) ? given[key] : undefined;
    const { value, issues = [] } = validate(schema, input);
    const got = input === undefined ? 'it is missing' : `got ${describeValue(input)}`;
    problems.push(...issues.map(({ message }) => `${key}: ${message} (${got})`));
    if (issues.length > 0 || value === undefined) continue;
    // Options must be JSON, because they reach the worker processes inside the recipe.
    if (isPlainData(value)) values[key] = value;
    else problems.push(`${key}: expected a value that JSON can hold, got ${describeValue(value)}`);
  }
  return { values, problems };
}

/** Returns the options to call a plugin's definition with. @throws PluginError when they do not fit its schema */
export function optionsFor(definition: Definition, given: OptionValues | undefined): OptionValues {
  const { values, problems } = checkOptions(definition, given);
  if (problems.length > 0)
    throw pluginFailure(definition, `does not take the recipe's options: ${problems.join('; ')}`);
  return values;
}

function validate(schema: unknown, input: unknown): Validation {
  const standard = (schema as Partial<StandardSchema<unknown>> | null)?.['~standard'];
  if (standard !== undefined) {
    const result = standard.validate(input);
    return isInstance(result, Promise)
      ? { issues: [{ message: 'its schema is asynchronous' }] }
      : (result as Validation);
  }
  // The option is declared by its default value. A default of null or undefined allows any type.
  if (input === undefined) return { value: schema };
  const fits = schema == null || typeName(input) === typeName(schema);
  return fits ? { value: input } : { issues: [{ message: `expected ${typeName(schema)}` }] };
}

function typeName(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}

function isPlainData(value: unknown): boolean {
  try {
    // JSON turns −0 into 0, which the strict comparison would reject.
    return value === 0 || isDeepEqual(JSON.parse(JSON.stringify(value)), value);
  } catch {
    return false;
  }
}
