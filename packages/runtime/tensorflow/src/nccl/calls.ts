/** The name under which XLA finds the function that serves a graph's collective ops. */
export const CUSTOM_CALL_TARGET = 'circlet_collective';

export const NCCL_ID_BYTES = 128;

/**
 * What a compiled program asks of NCCL. XLA passes it back as JSON, with the addresses of the call's operands and result.
 *
 * - `allReduce`, `allGather` and `reduceScatter` run on the program's stream, from the first operand to the result.
 * - `start` begins to all-reduce its operands in place, on a second stream, and `wait` makes the program's stream wait for that.
 */
export interface NcclCall {
  readonly kind: 'allReduce' | 'allGather' | 'reduceScatter' | 'start' | 'wait';
  /** The number of float32 words in each operand. */
  readonly lengths: readonly number[];
  /** The number of words that each rank contributes to an all-gather, or receives from a reduce-scatter. Further ranks have none. */
  readonly counts?: readonly number[] | undefined;
  readonly operation?: 'max' | undefined;
  /** Whether each word holds two bfloat16 values. */
  readonly bf16Pairs?: boolean | undefined;
}

/** The runs of graphs with such calls from which TensorFlow has not returned yet. A graph's first run compiles it. */
export const runsOnDevice: Map<Promise<unknown>, { readonly isFirst: boolean }> = new Map();

export type ThreadRequest =
  | { readonly kind: 'target' | 'newId' | 'leave' }
  | { readonly kind: 'join'; readonly id: Uint8Array; readonly rank: number; readonly size: number };

export interface ThreadData {
  readonly libraryPath: string;
  /** Both threads read and write these shared numbers, at {@link ABORTED} and {@link FAILURE}. */
  readonly flags: Int32Array;
}

/** This is 1 once the communicator is to be given up. */
export const ABORTED = 0;
/** This is the first error code that NCCL or CUDA has returned since the communicator was formed, or 0. */
export const FAILURE = 1;
