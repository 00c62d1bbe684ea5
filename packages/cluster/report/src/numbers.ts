import { duration as wholeDuration, formatScore } from '@circlet/common/format';

/** Formats a number for the report, such as `1,234` or `0.617`. */
export function figure(value: number | null | undefined, digits = 3): string {
  if (value === null || value === undefined || !Number.isFinite(value)) return '–';
  if (value === 0) return '0';
  const size = Math.abs(value);
  if (size >= 1e15 || size < 1e-4) return value.toExponential(digits - 1);
  if (size >= 1000) return Math.round(value).toLocaleString('en');
  return String(Number(value.toPrecision(digits)));
}

/** Formats a metric with three decimals, or with its margin and the digits that this justifies. */
export function score(value: number | null | undefined, margin?: number): string {
  return value === null || value === undefined || !Number.isFinite(value) ? '–' : formatScore(value, margin);
}

export function percent(fraction: number | null): string {
  return fraction === null || !Number.isFinite(fraction) ? '–' : `${(100 * fraction).toPrecision(3)} %`;
}

/** Formats 75 seconds as `1 min 15 s`. */
export function duration(seconds: number): string {
  if (!Number.isFinite(seconds)) return '–';
  return seconds < 10 ? `${figure(seconds, 2)} s` : wholeDuration(seconds);
}

/** Formats a rate such as `81.3 GFLOP/s`. */
export function flopRate(flops: number | null): string {
  if (flops === null || !Number.isFinite(flops) || flops <= 0) return '–';
  const units = ['FLOP/s', 'kFLOP/s', 'MFLOP/s', 'GFLOP/s', 'TFLOP/s', 'PFLOP/s', 'EFLOP/s'];
  const unit = Math.min(units.length - 1, Math.max(0, Math.floor(Math.log10(flops) / 3)));
  return `${(flops / 1000 ** unit).toPrecision(3)} ${units[unit]}`;
}
