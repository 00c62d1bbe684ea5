/** The integral covers this many standard deviations on each side. Beyond that, the normal density is below 1e-14. */
const REACH = 8;
const STEPS = 4_000;

/**
 * Returns the expected maximum of `count` standard normal values, E[max] = ∫ x d(Φ(x)ᶜᵒᵘⁿᵗ), by the trapezoidal rule.
 * It is 0.56 for 2 values and 2.5 for 100. This models stragglers, because a step ends with its slowest rank.
 */
export function expectedMaximum(count: number): number {
  const width = (2 * REACH) / STEPS;
  let below = 0;
  let expected = 0;
  let before = density(-REACH);
  for (let step = 1; step <= STEPS; step++) {
    const x = step * width - REACH;
    const here = density(x);
    const upTo = Math.min(1, below + ((before + here) / 2) * width);
    expected += (x - width / 2) * (upTo ** count - below ** count);
    below = upTo;
    before = here;
  }
  return count === 1 ? 0 : expected;
}

function density(x: number): number {
  return Math.exp((-x * x) / 2) / Math.sqrt(2 * Math.PI);
}
