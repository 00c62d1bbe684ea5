import { expect } from 'vitest';

/** Something that a message must mention: a path, key, flag or number. A pattern stands for a value that varies. */
export type Named = string | number | RegExp;

/**
 * Matches a text that mentions every one of `values`, in any order and with any wording around them.
 * A value must stand on its own: 4 does not match "14", "4.5" or "-4", and `margin` does not match "margins".
 * @example
 * expect(error.problems).toEqual([naming('epochs', -1), naming('precision', 'fp8')]);
 */
export function naming(...values: readonly Named[]): string {
  const lookaheads = values.map((value) => `(?=.*(?:${patternOf(value)}))`);
  return expect.stringMatching(new RegExp(`^${lookaheads.join('')}`, 's')) as string;
}

/**
 * Matches an error by its code, or by any of its fields, and by the values that its message mentions.
 * @example
 * expect(() => circleLoss({ gamma: 0, margin: 0.4 })).toThrow(failure('CIRCLET_LOSS_OPTIONS', 'gamma', 0));
 * await expect(reading).rejects.toThrow(failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 3 }, 'Ada'));
 */
export function failure(codeOrFields: string | Readonly<Record<string, unknown>>, ...values: readonly Named[]): Error {
  const fields = typeof codeOrFields === 'string' ? { code: codeOrFields } : codeOrFields;
  const message = values.length === 0 ? {} : { message: naming(...values) };
  return expect.objectContaining({ ...fields, ...message }) as Error;
}

/** Matches a usage error of the `circlet` program whose message mentions `values`. */
export function usageError(...values: readonly Named[]): Error {
  return failure('CIRCLET_COORDINATOR_USAGE', ...values);
}

/** Matches a usage error of the worker program whose message mentions `values`. */
export function workerUsageError(...values: readonly Named[]): Error {
  return failure('CIRCLET_WORKER_USAGE', ...values);
}

function patternOf(value: Named): string {
  if (value instanceof RegExp) return value.source;
  const text = String(value);
  const escaped = text.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');
  if (typeof value === 'string') {
    return `${/^\w/.test(text) ? '\\b' : ''}${escaped}${/\w$/.test(text) ? '\\b' : ''}`;
  }
  // An integer may be written with thousands separators.
  const digits = Number.isInteger(value) ? escaped.replace(/\B(?=(?:\d{3})+$)/g, ',?') : escaped;
  return `(?<![\\w.]|\\d,|(?<!\\d)-)${digits}(?!\\w|[.,]\\d)`;
}
