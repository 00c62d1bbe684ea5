import { MAX_SCORE_ROWS, type VerificationRow } from '@circlet/dashboard';
import type { ControlBodies } from '@circlet/protocol';

/** Appends a step's accuracies. They replace those of a repeated or later step, and a long list loses every second row. */
export function withVerificationRow(
  rows: readonly VerificationRow[],
  { step, scores }: ControlBodies['evaluation'],
): VerificationRow[] {
  const thinned = rows.length < MAX_SCORE_ROWS ? rows : rows.filter((_row, index) => index % 2 === 0);
  const earlier = thinned.filter((row) => row.step < step);
  return [...earlier, { step, accuracies: scores.map(({ name, value }) => ({ name, value })) }];
}
