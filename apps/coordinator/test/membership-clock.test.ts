import { expect, it } from 'vitest';
import { membershipClock } from '../src/cluster/job/job.ts';

it('follows the clock, and pauses while it is not read', () => {
  let clockMs = 70;
  const time = membershipClock(1_000, () => clockMs);
  clockMs += 500;
  expect(time()).toBe(1_500);
  expect(time()).toBe(1_500);
  // The laptop was closed for an hour.
  clockMs += 3_600_000;
  expect(time()).toBe(3_500);
  clockMs += 500;
  expect(time()).toBe(4_000);
});
