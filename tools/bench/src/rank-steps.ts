/** One rank's report of a step. */
export interface RankAccount {
  readonly seconds: number;
  readonly loss: number;
  /** The peak resident memory so far, including startup. */
  readonly peakBytes: number;
}

/** Returns the seconds of the slowest rank, or null without ranks. */
export function slowest(ranks: readonly RankAccount[] | undefined): number | null {
  return ranks === undefined ? null : Math.max(...ranks.map(({ seconds }) => seconds));
}

/** Returns the largest memory of any rank in any step in MB, or null without steps. */
export function mostMegabytes<Account extends RankAccount>(
  steps: readonly (readonly Account[])[],
  bytes: (account: Account) => number = ({ peakBytes }) => peakBytes,
): number | null {
  return steps.length === 0 ? null : Math.max(...steps.flat().map(bytes)) / 2 ** 20;
}

/** Throws unless all ranks report the same loss. */
export function assertSameLoss(ranks: readonly RankAccount[]): void {
  if (!ranks.every(({ loss }) => Number.isFinite(loss) && loss === ranks[0]?.loss)) {
    throw new Error(
      `the ranks' losses are ${ranks.map(({ loss }) => loss).join(', ')}: the figures would mean nothing`,
    );
  }
}
