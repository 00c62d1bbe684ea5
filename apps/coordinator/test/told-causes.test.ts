import { expect, it } from 'vitest';
import { toldCauses } from '../src/cluster/output/told-causes.ts';

const CAUSE = 'rank 0 (pid 100 on host-a) cannot reach rank 1 (pid 101 on host-b)';

it.each([
  [60_000, 'generation 3 was abandoned'],
  [3_600_000, CAUSE],
])('refers to a cause only while its line is recent: after %d ms', (laterMs, expected) => {
  let nowMs = 0;
  const causes = toldCauses(() => nowMs);
  causes.tell('generation abandoned', 'Generation 3 was abandoned.', CAUSE);
  nowMs = laterMs;
  expect(causes.tell('set aside', 'Rank 1 was quarantined.', CAUSE)).toBe(expected);
});
