import { UsageError } from '@circlet/common';
import type { Link } from '@circlet/prediction';

/** TCP over Ethernet carries 1,448 bytes of payload in every 1,538 bytes on the wire. */
const PAYLOAD_FRACTION = 0.94;

const BYTES_PER_SECOND: Readonly<Record<string, number>> = {
  'B/s': 1,
  'kB/s': 1e3,
  'MB/s': 1e6,
  'GB/s': 1e9,
  ...bitRateUnits('bps'),
  ...bitRateUnits('b/s'),
  ...bitRateUnits('bit/s'),
};

const SECONDS: Readonly<Record<string, number>> = { us: 1e-6, µs: 1e-6, ms: 1e-3, s: 1 };

/** Parses a line rate such as `25Gbps` (94 % is payload), or a payload rate such as `3GB/s`. @throws UsageError */
export function rate(flag: string, text: string): number {
  return quantity(flag, text, BYTES_PER_SECOND, 'a rate such as 25Gbps or 3GB/s');
}

/** Parses a link such as `25Gbps` or `25Gbps,latency=30us`. @throws UsageError */
export function link(flag: string, text: string, latencySeconds: number): Link {
  const [bandwidth = '', ...rest] = text.split(',');
  const [name, value = '', ...more] = (rest[0] ?? '').split('=');
  const bytesPerSecond = rate(flag, bandwidth);
  if (rest.length === 0) return { bytesPerSecond, latencySeconds };
  if (rest.length > 1 || name !== 'latency' || more.length > 0) {
    throw new UsageError(
      `${flag}: expected at most a latency after the rate, as in 25Gbps,latency=30us, got '${text}'`,
    );
  }
  return { bytesPerSecond, latencySeconds: quantity(flag, value, SECONDS, 'a latency such as 30us or 0.1ms', 0) };
}

/** Parses a fraction such as `3%` or `0.03`. @throws UsageError */
export function share(flag: string, text: string): number {
  const value = text.endsWith('%') ? Number(text.slice(0, -1)) / 100 : Number(text);
  if (text.trim() === '' || !(value >= 0 && value <= 1)) {
    throw new UsageError(`${flag}: expected a percentage from 0 to 100, such as 3%, got '${text}'`);
  }
  return value;
}

/** Parses a number with a unit. The default `min` is the smallest positive number, so it rejects 0. */
function quantity(
  flag: string,
  text: string,
  units: Readonly<Record<string, number>>,
  expected: string,
  min: number = Number.MIN_VALUE,
): number {
  const [, digits = '', unit = ''] = /^([0-9]*\.?[0-9]+)\s*(\D+)$/.exec(text.trim()) ?? [];
  const factor = units[unit];
  const value = Number(digits) * (factor ?? NaN);
  if (digits === '' || !(value >= min)) {
    const hint = digits === '' || factor !== undefined ? '' : ` (units: ${Object.keys(units).join(', ')})`;
    throw new UsageError(`${flag}: expected ${expected}, got '${text}'${hint}`);
  }
  return value;
}

function bitRateUnits(unit: string): Record<string, number> {
  const scales = { '': 1, k: 1e3, M: 1e6, G: 1e9 };
  return Object.fromEntries(
    Object.entries(scales).map(([prefix, scale]) => [`${prefix}${unit}`, (scale / 8) * PAYLOAD_FRACTION]),
  );
}
