import { type HeadConfiguration, nameOf } from './configuration.ts';

/** Float32 sums in a different order may differ by this fraction after a few steps. */
const TOLERANCE = 1e-3;

/**
 * Checks a head's losses against those of the dense head. A sharded head must match at every step. A sampled head sees
 * fewer classes, so its first loss must be smaller, but still the larger part of the dense one.
 *
 * @param losses - The loss of every step, from the first.
 * @param whole - The dense head's losses from the same weights, or null to skip the check.
 */
export function mustBeLossesOf(
  configuration: HeadConfiguration,
  losses: readonly number[],
  whole: readonly number[] | null,
): void {
  if (whole === null) return;
  const isRight =
    configuration.head === 'sampled'
      ? (loss: number, expected: number, step: number) =>
          loss > 0 && (step > 0 || (loss < expected * (1 + TOLERANCE) && loss > expected / 2))
      : (loss: number, expected: number) => Math.abs(loss / expected - 1) < TOLERANCE;
  const wrong = losses.findIndex((loss, step) => !isRight(loss, whole[step] ?? NaN, step));
  if (wrong >= 0) {
    throw new Error(
      `${nameOf(configuration)}: the loss at step ${wrong} is ${losses[wrong]}, the whole head's ${whole[wrong]}: the figures would mean nothing`,
    );
  }
}
