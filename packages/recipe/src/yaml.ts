import { isRecord } from '@circlet/common';
import { type CST, type Document, parseDocument, Parser } from 'yaml';
import { RecipeInvalidError } from './errors.ts';
import { MAX_RECIPE_ALIASES, MAX_RECIPE_BYTES, MAX_RECIPE_DEPTH, MAX_RECIPE_YAML_BYTES } from './limits.ts';

/**
 * Parses YAML within a recipe's limits on size, depth and aliases.
 *
 * @throws RecipeInvalidError (`CIRCLET_RECIPE_INVALID`)
 */
export function readYaml(text: string): unknown {
  assertAtMost(MAX_RECIPE_BYTES, text);
  // A recipe may embed an ONNX graph as one long string, which costs the parser next to nothing.
  assertAtMost(MAX_RECIPE_YAML_BYTES, text.replace(/\bgraph"?:\s*["']?[\w+/=]+/, ''));
  if (isTextDeeperThan(text, MAX_RECIPE_DEPTH)) throw tooDeep();
  const document = parseDocument(text);
  if (document.errors.length > 0) {
    throw new RecipeInvalidError(
      document.errors.map(({ message }) => `not YAML: ${message.split('\n')[0] ?? message}`),
    );
  }
  const value = valueOf(document);
  if (isValueDeeperThan(value, MAX_RECIPE_DEPTH)) throw tooDeep();
  return withMergedKeys(value);
}

/**
 * Applies YAML's merge key, as in `<<: *anchor`. A mapping's own keys win, and then those of the earlier mapping in a
 * list. The library can merge too, but it would not count those aliases towards the limit.
 */
function withMergedKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withMergedKeys);
  if (!isRecord(value)) return value;
  const entries = Object.entries(value).map(([key, inner]) => [key, withMergedKeys(inner)] as const);
  const { '<<': merged = [], ...own } = Object.fromEntries(entries);
  const sources: unknown[] = [merged].flat();
  if (!sources.every(isRecord)) {
    throw new RecipeInvalidError(['<<: the merge key takes a mapping or a list of mappings, as in <<: *anchor']);
  }
  return Object.fromEntries([...sources.toReversed(), own].flatMap((mapping) => Object.entries(mapping)));
}

function assertAtMost(maxBytes: number, text: string): void {
  const bytes = Buffer.byteLength(text);
  if (bytes > maxBytes) throw new RecipeInvalidError([`expected at most ${maxBytes} bytes, got ${bytes}`]);
}

function valueOf(document: Document): unknown {
  try {
    return document.toJS({ maxAliasCount: MAX_RECIPE_ALIASES }) as unknown;
  } catch (cause) {
    const reason = (cause as Error).message.startsWith('Excessive alias count')
      ? `its aliases expand to more than ${MAX_RECIPE_ALIASES} nodes`
      : (cause as Error).message;
    throw new RecipeInvalidError([`not YAML: ${reason}`], { cause });
  }
}

function tooDeep(): RecipeInvalidError {
  return new RecipeInvalidError([`lists and mappings are nested more than ${MAX_RECIPE_DEPTH} levels deep`]);
}

/** Checks the depth of the parsed value too, because a YAML alias can make a list contain itself. */
function isValueDeeperThan(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return depth === 0 || Object.values(value).some((inner) => isValueDeeperThan(inner, depth - 1));
}

/** The children that a token of YAML's concrete syntax tree may have. */
interface SyntaxNode {
  readonly start?: readonly CST.SourceToken[];
  readonly key?: CST.Token | null;
  readonly value?: CST.Token | null | undefined;
  readonly items?: readonly SyntaxNode[];
}

/**
 * Tells whether a text nests lists and mappings deeper than `depth`. It walks the syntax tree without recursion,
 * because the YAML library builds values recursively, and a stack overflow there can crash the process.
 */
function isTextDeeperThan(text: string, depth: number): boolean {
  const stack = [...new Parser().parse(text)].map((token) => ({ inner: token as SyntaxNode, level: 0 }));
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const { inner, level } = next;
    if (level > depth) return true;
    for (const child of [inner.key, inner.value]) {
      if (child != null && typeof child === 'object') stack.push({ inner: child as SyntaxNode, level });
    }
    for (const item of inner.items ?? []) stack.push({ inner: item, level: level + 1 });
  }
  return false;
}
