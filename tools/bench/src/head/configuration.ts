export const HEADS = ['dense', 'sharded', 'sampled'] as const;

/**
 * The layout of the classifier head. With `dense`, every worker has all class weights and all-reduces their gradients.
 * With `sharded`, each has only its own classes. `sampled` is sharded and uses a fraction of the classes in each step
 * (Partial FC).
 */
export type HeadKind = (typeof HEADS)[number];

/** One row of the table. */
export interface HeadConfiguration {
  readonly head: HeadKind;
  readonly workers: number;
  readonly classes: number;
}

export interface HeadTable {
  readonly heads: readonly HeadKind[];
  readonly workers: readonly number[];
  readonly classes: readonly number[];
}

/** These configurations take about ten minutes on two cores. */
export const SHORT_TABLE: HeadTable = { heads: HEADS, workers: [1, 2, 4], classes: [10_000, 100_000] };

export const WHOLE_TABLE: HeadTable = { ...SHORT_TABLE, classes: [10_000, 100_000, 250_000] };

/**
 * A million classes are timed only with a sampled head on four workers, because a dense head would not fit in memory.
 */
export const MILLION: readonly HeadConfiguration[] = [{ head: 'sampled', workers: 4, classes: 1_000_000 }];

/** PyTorch's dense head is skipped above this many classes, because it needs too much memory. */
export const MAX_PEER_CLASSES = 250_000;

/**
 * Lists a table's configurations by number of classes. A sharded head on one worker is left out, because it equals the
 * dense one.
 */
export function configurationsOf({ heads, workers, classes }: HeadTable): HeadConfiguration[] {
  return classes.flatMap((numClasses) =>
    heads.flatMap((head) =>
      workers
        .filter((size) => head !== 'sharded' || size > 1 || !heads.includes('dense'))
        .map((size) => ({ head, workers: size, classes: numClasses })),
    ),
  );
}

/** Returns a label such as `sampled 100000×4`. */
export function nameOf({ head, workers, classes }: HeadConfiguration): string {
  return `${head} ${classes}×${workers}`;
}
