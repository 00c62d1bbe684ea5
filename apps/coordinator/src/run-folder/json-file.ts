import { readTextFile, UsageError } from '@circlet/common';
import { readable } from '@circlet/protocol';
import type { z } from 'zod';

export interface JsonKind<T> {
  /** `the report of a run`. */
  readonly what: string;
  readonly schema: z.ZodType<T>;
  /** What the user can do where the file is something else; default: nothing, the reader goes on without. */
  readonly remedy?: string;
}

/** @throws UsageError where the file is not what the schema says */
export function readJsonFile<T>(path: string, kind: JsonKind<T> & { readonly maxBytes: number }): T {
  return parseJson(readTextFile(kind.what, path, kind.maxBytes), path, kind);
}

/** @param path for messages @throws UsageError where the text is not what the schema says */
export function parseJson<T>(text: string, path: string, { what, schema, remedy }: JsonKind<T>): T {
  const complain = (problem: string, cause: unknown): UsageError => {
    const message = `expected ${what} in ${path}, got something else (${readable(problem, 300)})`;
    return new UsageError(remedy === undefined ? message : `${message}; ${remedy}`, { cause });
  };
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw complain(`it is not JSON: ${(cause as Error).message}`, cause);
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw complain(`${issue?.path.join('.') || 'the whole'}: ${issue?.message ?? 'not as expected'}`, parsed.error);
}
