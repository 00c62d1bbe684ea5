import type { Coverage } from '../coverage.ts';

/** The message that starts a feeder process. */
export interface Given {
  readonly task: Task;
  /** The feeder's working folder. The parent deletes it, because a killed process cannot. */
  readonly place: string;
}

/** The work of a feeder process. */
export type Task =
  | {
      readonly kind: 'range';
      readonly parser: string;
      readonly seed: number;
      readonly from: number;
      readonly to: number;
      readonly progress: string;
    }
  /** Generates the input with this index without parsing it, to recover the input that killed a process. */
  | {
      readonly kind: 'make';
      readonly parser: string;
      readonly seed: number;
      readonly index: number;
      readonly path: string;
    }
  /** Feeds saved inputs, one after another. */
  | { readonly kind: 'files'; readonly parser: string; readonly paths: readonly string[] };

export interface Failure {
  /** The index of the input, among the generated or the saved ones. */
  readonly index: number;
  readonly problem: string;
}

export interface Tally {
  readonly inputs: number;
  readonly pastHeader: number;
  readonly taken: number;
  /** The CPU time of the slowest input. */
  readonly slowestMs: number;
  /** The size of the largest allocated array. */
  readonly largestArrayBytes: number;
  /** The largest growth of the process's memory. */
  readonly grownBytes: number;
  readonly coverage: Coverage;
}

export type FromFeeder =
  { readonly kind: 'failure'; readonly failure: Failure } | { readonly kind: 'done'; readonly tally: Tally | null };
