/** The difference between the means of two samples, with the half-width of its 95% confidence interval. */
export interface Difference {
  readonly value: number;
  /** It is NaN unless both samples have at least two values. */
  readonly margin: number;
}

export function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/** Returns Welch's interval, which does not assume that the two samples vary equally. */
export function differenceOfMeans(first: readonly number[], second: readonly number[]): Difference {
  const [a, b] = [squaredErrorOfMean(first), squaredErrorOfMean(second)];
  const degreesOfFreedom = (a + b) ** 2 / (a ** 2 / (first.length - 1) + b ** 2 / (second.length - 1));
  return { value: meanOf(first) - meanOf(second), margin: studentQuantile(degreesOfFreedom) * Math.sqrt(a + b) };
}

export function squaredErrorOfMean(values: readonly number[]): number {
  const mean = meanOf(values);
  return meanOf(values.map((value) => (value - mean) ** 2)) / (values.length - 1);
}

/** The 97.5% quantile of Student's t, by Fisher's expansion in 1 / df. It is within 1% from 2 degrees of freedom on. */
function studentQuantile(df: number): number {
  return 1.96 + 2.3723 / df + 2.8225 / df ** 2 + 2.5558 / df ** 3 + 1.5895 / df ** 4;
}
