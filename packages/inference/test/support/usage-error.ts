import { failure, type Named } from '../../../../vitest.matchers.ts';

/** Matches a usage error of this program whose message names the values. */
export function usageError(...values: readonly Named[]): Error {
  return failure('CIRCLET_WORKER_USAGE', ...values);
}
