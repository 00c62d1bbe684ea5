// The dashboard's page bundles this file, so it must not import Node's modules.
import { formatCount } from './format.ts';

/** Formats a fraction with at most `decimals` decimal places: `0.25` becomes `25 %`. */
export function percent(fraction: number, decimals = 0): string {
  return `${Number((100 * fraction).toFixed(decimals))} %`;
}

/** Formats a model's size, as in `4,500 parameters` and `65.2 million parameters`. */
export function parameterCount(numParameters: number): string {
  const size = numParameters < 1e6 ? formatCount(numParameters) : `${(numParameters / 1e6).toFixed(1)} million`;
  return `${size} parameters`;
}
