import { type z } from 'zod';
import { keysAt as schemaKeysAt } from './json-schema.ts';
import { MAX_RECIPE_PROBLEMS } from './limits.ts';
import { nearest } from './nearest.ts';
import { suggestKey } from './suggest-key.ts';

type Issue = z.core.$ZodIssue;

/** Turns zod's issues into messages of the form `path: expected …, got …`, with a suggestion for an unknown key. */
export function problemsOf(issues: readonly Issue[]): string[] {
  return issues.flatMap((issue) => issueLines(issue, [])).map(withPluginHint);
}

/** A name that resembles no built-in one may be that of a plugin which was not passed. */
function withPluginHint(problem: string): string {
  // This matches a message that ends without a suggestion, such as `model.backbone: expected …, got "mynet"`.
  const isUnknownName = /^(?:model\.backbone|losses\[\d+\]\.kind|data\.kind): .*, got "[^"]*"$/.test(problem);
  return isUnknownName ? `${problem}; if a plugin defines it, pass --plugin=FILE` : problem;
}

/** Turns one of zod's validation issues into lines that name the key, the expected value and the given one. */
function issueLines(issue: Issue, parentPath: readonly PropertyKey[]): string[] {
  const path = [...parentPath, ...issue.path];
  const at = printPath(path);
  const got = `got ${printValue(issue.input)}`;
  const gotOrMissing = issue.input === undefined ? 'but it is missing' : got;
  switch (issue.code) {
    case 'unrecognized_keys':
      // Keys beyond the limit are only counted, so they need no suggestion.
      return issue.keys.map((key, index) => (index < MAX_RECIPE_PROBLEMS ? unknownKey(path, key, issue.input) : key));
    case 'invalid_type':
      return [`${at}: expected ${issue.expected}, ${gotOrMissing}`];
    case 'invalid_value': {
      const hint = suggestion(issue.input, issue.values.map(String));
      return [`${at}: expected ${alternatives(issue.values)}, ${gotOrMissing}${hint}`];
    }
    case 'too_small': {
      const relation = issue.inclusive === false ? 'more than' : 'at least';
      return [`${at}: expected ${printBound(issue.origin, relation, issue.minimum)}, ${got}`];
    }
    case 'too_big': {
      const relation = issue.inclusive === false ? 'less than' : 'at most';
      return [`${at}: expected ${printBound(issue.origin, relation, issue.maximum)}, ${got}`];
    }
    case 'invalid_union':
      return unionLines(issue, path);
    case 'invalid_format':
      return [`${at}: expected ${issue.message}, ${got}`];
    default:
      return [`${at}: ${issue.message}, ${got}`];
  }
}

/** Reports a discriminated union's allowed values, or the problems of the plain union's branch that fits best. */
function unionLines(issue: Extract<Issue, { code: 'invalid_union' }>, path: readonly PropertyKey[]): string[] {
  // `errors` holds the issues of each branch. It is empty if the discriminator selects no branch.
  if (issue.errors.length === 0) {
    const key = issue.discriminator ?? 'kind';
    // The path already ends with the discriminator.
    const values = schemaKeysAt(path.slice(0, -1)).get(key) ?? [];
    const input = (issue.input as Record<string, unknown> | undefined)?.[key];
    const gotOrMissing = input === undefined ? 'but it is missing' : `got ${printValue(input)}`;
    return [
      `${printPath(path)}: expected ${alternatives(values)}, ${gotOrMissing}${suggestion(input, values.map(String))}`,
    ];
  }
  // A branch with an issue inside the value has accepted the value's type, so the user probably meant it.
  const matchingBranch = issue.errors.find((branch) =>
    branch.some((inner) => inner.path.length > 0 || inner.code === 'unrecognized_keys'),
  );
  if (matchingBranch !== undefined)
    return matchingBranch.flatMap((inner) => issueLines({ ...inner, path: [...path, ...inner.path] }, []));
  const expected = issue.errors.flatMap((branch) =>
    branch.flatMap((inner) =>
      inner.code === 'invalid_value' ? inner.values.map(String) : inner.code === 'invalid_type' ? [inner.expected] : [],
    ),
  );
  return [`${printPath(path)}: expected ${alternatives([...new Set(expected)])}, got ${printValue(issue.input)}`];
}

function unknownKey(path: readonly PropertyKey[], key: string, input: unknown): string {
  const kind = (input as Record<string, unknown> | undefined)?.['kind'];
  const known = [...schemaKeysAt(path, typeof kind === 'string' ? kind : undefined).keys()];
  // A key of another kind of loss or optimizer is in the right place, so nothing elsewhere is suggested for it.
  const meant = nearest(key, known) ?? (schemaKeysAt(path).has(key) ? undefined : suggestKey([...path, key]));
  const hint = meant === undefined ? `expected ${alternatives(known)}` : `did you mean ${meant}?`;
  return `${printPath([...path, key])}: unknown key; ${hint}`;
}

function suggestion(written: unknown, known: readonly string[]): string {
  const meant = typeof written === 'string' ? nearest(written, known) : undefined;
  return meant === undefined ? '' : `; did you mean ${meant}?`;
}

function printBound(origin: string, relation: string, limit: number | bigint): string {
  if (origin === 'array') return `${relation} ${limit} entries`;
  if (origin === 'string') return `${relation} ${limit} characters`;
  return `${relation} ${limit}`;
}

function alternatives(values: readonly unknown[]): string {
  const texts = values.map((value) => String(value));
  return texts.length <= 1 ? (texts[0] ?? 'nothing') : `${texts.slice(0, -1).join(', ')} or ${texts.at(-1) ?? ''}`;
}

function printPath(path: readonly PropertyKey[]): string {
  const text = path.map((part) => (typeof part === 'number' ? `[${part}]` : `.${String(part)}`)).join('');
  return text.replace(/^\./, '') || 'recipe';
}

function printValue(value: unknown): string {
  if (typeof value === 'object' && value !== null)
    return Array.isArray(value) ? `a list of ${value.length}` : 'a mapping';
  return typeof value === 'string' ? `"${value}"` : String(value);
}
