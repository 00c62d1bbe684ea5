/**
 * Limits a wide table of cases to its first `count` rows, unless CIRCLET_TEST_ROWS is `all`, as it is in `.ci/run`.
 * @example
 * it.each(firstInTest(1, [[2, 2], [5, 8], [8, 8]]))('trains on %d workers, %d shards', (numWorkers, numShards) => {});
 */
export function firstInTest<Row extends [unknown] | object | string>(count: number, rows: readonly Row[]): Row[] {
  return rows.slice(0, process.env['CIRCLET_TEST_ROWS'] === 'all' ? rows.length : count);
}

/** Limits a costly property test to the first tenth of its generated cases, unless CIRCLET_TEST_ROWS is `all`. */
export function numRunsInTest(numRuns: number): number {
  return process.env['CIRCLET_TEST_ROWS'] === 'all' ? numRuns : Math.ceil(numRuns / 10);
}
