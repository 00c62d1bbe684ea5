import { duration as plainDuration } from '@circlet/common/format';
import { percent as plainPercent } from '@circlet/common/internal/rounded';

/** A narrow no-break space separates a number from its unit, and groups of thousands. */
export const THIN = '\u202f';

/** Formats an integer as `1 234 567`. */
export function integer(value: number): string {
  return Math.round(value)
    .toString()
    .replaceAll(/\B(?=(\d{3})+$)/g, THIN);
}

/** Formats a number with about three significant digits, such as `41.0`, `0.0171` or `1 830`. */
export function figure(value: number): string {
  if (!Number.isFinite(value)) return '–';
  const size = Math.abs(value);
  if (size >= 1_000) return integer(value);
  if (size >= 100) return value.toFixed(0);
  if (size >= 10) return value.toFixed(1);
  if (size >= 1) return value.toFixed(2);
  if (size >= 0.1) return value.toFixed(3);
  if (size >= 1e-3) return value.toFixed(4);
  return size === 0 ? '0' : value.toExponential(1);
}

/** Replaces the hyphen with a true minus sign. */
export function minus(value: number | string): string {
  return String(value).replace('-', '−');
}

/** Formats a metric with three decimals, as the report does. */
export function score(value: number): string {
  return Number.isFinite(value) ? minus(value.toFixed(3)) : '–';
}

export function bytes(value: number): string {
  if (value <= 0) return '–';
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log10(value) / 3));
  const scaled = value / 1_000 ** power;
  return `${scaled >= 100 || power === 0 ? scaled.toFixed(0) : scaled.toPrecision(2)}${THIN}${units[power]}`;
}

function withThinSpaces(text: string): string {
  return text.replaceAll(/(?<=\d) /g, THIN);
}

export function duration(seconds: number): string {
  const hours = Math.floor(Math.round(seconds) / 3600);
  return withThinSpaces(
    hours >= 24 ? `${Math.floor(hours / 24)} d ${hours % 24} h` : plainDuration(Math.max(0, seconds)),
  );
}

export function milliseconds(value: number): string {
  return value >= 1_000 ? `${(value / 1_000).toFixed(2)}${THIN}s` : `${figure(value)}${THIN}ms`;
}

export function percent(fraction: number): string {
  return withThinSpaces(plainPercent(fraction));
}

export function clock(ms: number): string {
  return new Date(ms).toLocaleTimeString(undefined, { hour: '2-digit', minute: '2-digit', second: '2-digit' });
}

export function plural(count: number, noun: string): string {
  return `${integer(count)} ${noun}${count === 1 ? '' : 's'}`;
}
