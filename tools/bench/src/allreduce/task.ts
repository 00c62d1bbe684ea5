import type { BindOptions, PlanOverrides } from '@circlet/collective';
import type { SecurityMode } from '@circlet/security';
import type { WireType } from './options.ts';

/** The options with which the ranks of one column form their process group. */
export interface Wiring {
  readonly bind: Omit<BindOptions, 'security'>;
  readonly connect?: PlanOverrides;
  readonly wire?: WireType;
  /** The default is `plain`. */
  readonly security?: SecurityMode;
}

/** One turn of Circlet or Gloo, which repeats the same all-reduce. */
export interface ReduceTask {
  /** The number of float32 elements. */
  readonly elements: number;
  /** The number of timed all-reduces, which follow one for warm-up. */
  readonly rounds: number;
}

/** The size of 261 MB stands for this exact number. */
const IRESNET100_PARAMETERS = 65_156_160;

/** A turn moves about 64 MB or three buffers, whichever is more, so that one late wake-up does not decide a small size. */
export function taskOf(megabytes: number): ReduceTask {
  return {
    elements: megabytes === 261 ? IRESNET100_PARAMETERS : megabytes * 250_000,
    rounds: Math.min(20, Math.max(3, Math.round(64 / megabytes))),
  };
}

/** The values repeat after this many elements. */
const PERIOD = 97;

/** Fills in small integers that vary with the index and the rank, so that their sums are exact in float32. */
export function fillInput(buffer: Float32Array, rank: number): void {
  for (let index = 0; index < buffer.length; index++) buffer[index] = (rank + 1) * (1 + (index % PERIOD));
}

/**
 * Returns the first index at which `buffer` is not the sum over `size` ranks, or −1. In bf16, each of the `size`
 * roundings may be off by 2⁻⁹ of the sum.
 */
export function firstWrongSum(buffer: Float32Array, size: number, wire: WireType = 'fp32'): number {
  const ranks = (size * (size + 1)) / 2;
  const tolerance = wire === 'fp32' ? 0 : size * 2 ** -9;
  // Comparing bytes is many times faster than the loop, which then needs to check only the first period.
  const bytes = Buffer.from(buffer.buffer, buffer.byteOffset, buffer.byteLength);
  const repeats = bytes.subarray(4 * PERIOD).equals(bytes.subarray(0, -4 * PERIOD));
  const length = repeats ? Math.min(PERIOD, buffer.length) : buffer.length;
  for (let index = 0; index < length; index++) {
    const sum = ranks * (1 + (index % PERIOD));
    // The comparison is negated so that NaN counts as wrong.
    if (!(Math.abs((buffer[index] as number) - sum) <= tolerance * sum)) return index;
  }
  return -1;
}
