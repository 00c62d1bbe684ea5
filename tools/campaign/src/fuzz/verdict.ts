import { BrokenPromise, type OpenParser } from './fuzzed-parser.ts';

/** No well-formed message is longer, because messages truncate the input that they quote. */
const MAX_CHARACTERS = 2_000;
const MAX_LINES = 30;

/**
 * A terminal would act on these characters: control codes other than the line feed, Unicode line separators and
 * bidirectional marks.
 */
const NOT_PRINTABLE = /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]/;

/** Checks the error with which an input was rejected. Returns the problem, or null if the error is as documented. */
export function problemOf(error: unknown, parser: Pick<OpenParser, 'isDocumented' | 'hasManyLines'>): string | null {
  if (!(error instanceof Error)) return `threw ${typeof error}, no error`;
  if (error instanceof BrokenPromise) return error.message;
  if (!parser.isDocumented(error)) return `threw ${error.name} instead of a documented error: ${error.message}`;
  return sentenceProblem(error.message, parser.hasManyLines === true ? MAX_LINES : 1);
}

/** Checks that a message is printable and has at most `maxLines` lines. Returns the problem, or null. */
export function sentenceProblem(text: string, maxLines: number = 1): string | null {
  if (text.length > MAX_CHARACTERS * maxLines) return `its message has ${text.length} characters`;
  const lines = text.split('\n').length;
  if (lines > maxLines) return `its message has ${lines} lines`;
  if (NOT_PRINTABLE.test(text)) return `its message has characters that no line of text has: ${JSON.stringify(text)}`;
  if (text.trim() === '' || text.includes('[object Object]')) return `its message says nothing: ${text}`;
  return null;
}

/** Reduces a problem to a key that is equal for the same failure on other inputs. */
export function signatureOf(problem: string): string {
  return problem
    .replaceAll(/\d+/g, 'N')
    .replaceAll(/'[^']*'|"[^"]*"/g, 'Q')
    .slice(0, 80);
}
