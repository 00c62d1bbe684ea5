import { readTextFile, UsageError } from '@circlet/common';
import { readable } from '@circlet/protocol';
import type { z } from 'zod';

/** Describes a kind of JSON file: its schema, and the words for its error messages. */
export interface JsonKind<T> {
  /** Names the file's content, such as `the report of a run`. */
  readonly what: string;
  readonly schema: z.ZodType<T>;
  /** How the user can fix an invalid file. It is absent if the reader continues without the file. */
  readonly remedy?: string;
}

/** Reads and validates a JSON file. @throws UsageError */
export function readJsonFile<T>(path: string, kind: JsonKind<T> & { readonly maxBytes: number }): T {
  return parseJson(readTextFile(kind.what, path, kind.maxBytes), path, kind);
}

/** Parses and validates JSON text. `path` appears in error messages. @throws UsageError */
export function parseJson<T>(text: string, path: string, { what, schema, remedy }: JsonKind<T>): T {
  const invalid = (problem: string, cause: unknown): UsageError => {
    const message = `expected ${what} in ${path}, got something else (${readable(problem, 300)})`;
    return new UsageError(remedy === undefined ? message : `${message}; ${remedy}`, { cause });
  };
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw invalid(`it is not JSON: ${(cause as Error).message}`, cause);
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw invalid(`${issue?.path.join('.') || 'the whole'}: ${issue?.message ?? 'not as expected'}`, parsed.error);
}

/** Parses JSON text, or returns undefined if it is not JSON. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
