// The images of one class succeed and fail together, so a score's uncertainty is computed over classes, not images.
// A margin is the half-width of a 95% confidence interval. Shapes: C = classes.

/** Reports include this sentence to explain their margins of error. */
export const MARGINS = '± is half the 95% confidence interval over classes';

/** The sums of a metric over each class's queries. */
export interface ClassSums {
  /** Shape [C]: the number of queries of each class. */
  readonly counts: readonly number[];
  /** Shape [C]. */
  readonly sums: readonly number[];
}

/** Adds up metrics of queries by their class. */
export interface QueryTally<Metric extends string> {
  add(label: number, values: Readonly<Record<Metric, number>>): void;
  /** The classes are in the order of their first queries. */
  byClass(metric: Metric): ClassSums;
}

export function queryTally<Metric extends string>(): QueryTally<Metric> {
  const classes = new Map<number, { count: number; sums: Record<string, number> }>();
  return {
    add(label, values) {
      const entry = classes.get(label) ?? { count: 0, sums: {} };
      classes.set(label, entry);
      entry.count += 1;
      for (const metric in values) entry.sums[metric] = (entry.sums[metric] ?? 0) + values[metric];
    },
    byClass: (metric) => ({
      counts: Array.from(classes.values(), ({ count }) => count),
      sums: Array.from(classes.values(), ({ sums }) => sums[metric] as number),
    }),
  };
}

/** The mean of a metric over queries, with its uncertainty. */
export interface Estimate {
  readonly mean: number;
  /** The cluster-robust standard error, as statsmodels' `cov_type='cluster'` computes it. It is 1 for a single class. */
  readonly standardError: number;
  /** The half-width of the 95% confidence interval, at most 1. */
  readonly margin: number;
}

export function estimateOverClasses({ counts, sums }: ClassSums): Estimate {
  const [numQueries, numClasses] = [sum(counts), counts.length];
  const mean = sum(sums) / numQueries;
  if (numClasses < 2) return { mean, standardError: 1, margin: 1 };
  const squares = sum(sums.map((total, at) => (total - mean * (counts[at] as number)) ** 2));
  const standardError = Math.sqrt((squares * numClasses) / (numClasses - 1)) / numQueries;
  return { mean, standardError, margin: marginOf(standardError, numClasses, numQueries) };
}

/** Where all classes score alike, as at 100%, the standard error is 0, and the margin is 3/n (the rule of three). */
export function marginOf(standardError: number, numClasses: number, numTrials: number): number {
  return Math.min(1, standardError < 1e-12 ? 3 / numTrials : studentQuantile(numClasses - 1) * standardError);
}

/** Returns the 97.5% quantile of Student's t distribution, to 0.2% (Abramowitz and Stegun, 26.7.5). */
function studentQuantile(degreesOfFreedom: number): number {
  const series = [1.959964, 2.372272, 2.822499, 2.55585, 1.589534];
  // The series is too inexact for 1 and 2 degrees of freedom.
  const tabulated = [12.706, 4.303];
  return tabulated[degreesOfFreedom - 1] ?? sum(series.map((term, power) => term / degreesOfFreedom ** power));
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
