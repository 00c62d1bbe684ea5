import type { Columns, SeriesData } from './thinned-series.ts';

/** These powers are exact doubles, so scaling an integer by one gives the double nearest to the decimal result. */
const POWERS_OF_TEN = Array.from({ length: 23 }, (_, exponent) => 10 ** exponent);

/**
 * Rounds to six significant digits, which is more than a curve can show and makes the JSON a third as long. It uses
 * arithmetic, because `toPrecision` is several times slower and a series has tens of thousands of values.
 */
export function short(value: number): number {
  const exponent = 5 - Math.floor(Math.log10(Math.abs(value)));
  const power = POWERS_OF_TEN[Math.abs(exponent)];
  if (power === undefined) return Number.isFinite(value) ? Number(value.toPrecision(6)) : value;
  return exponent >= 0 ? Math.round(value * power) / power : Math.round(value / power) * power;
}

/** Yields the columns of a dashboard curve with rounded values. The first column has the steps, which stay exact. */
export function* shortColumns<C extends Columns>(data: SeriesData<C>): Generator<[name: string, readonly number[]]> {
  const [steps, ...others] = Object.entries(data.columns as Record<string, readonly number[]>);
  if (steps !== undefined) yield steps;
  for (const [name, values] of others) yield [name, values.map(short)];
}

export function shortened<C extends Columns>(data: SeriesData<C>): SeriesData<C> {
  return { ...data, columns: Object.fromEntries(shortColumns(data)) as SeriesData<C>['columns'] };
}
