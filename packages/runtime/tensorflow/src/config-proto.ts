import protobuf from 'protobufjs/minimal.js';
import { RuntimeOptionsError } from './errors.ts';

/** TensorFlow's threads and GPU memory in this process. They cannot change after the runtime has started. */
export interface SessionOptions {
  /** The number of threads inside one op. With 0 or by default, there is one for each core. */
  readonly intraOpThreads?: number;
  /** The number of ops that may run at the same time. With 0 or by default, TensorFlow chooses. */
  readonly interOpThreads?: number;
  /** Whether an idle thread looks for work for a while before it sleeps. Default: true, except on a GPU. */
  readonly threadsSpin?: boolean;
  /** The fraction of each visible GPU's memory to use, from 0 to 1. Default: nearly all. */
  readonly gpuMemoryFraction?: number;
  /** Whether GPU memory is allocated on demand instead of at once, so that processes can share a GPU. Default: true. */
  readonly gpuMemoryGrowth?: boolean;
  /**
   * Lets a copy to a GPU start while earlier kernels still run, if none of them can use its memory. TensorFlow calls this
   * allocator experimental. Default: false.
   */
  readonly timestampedAllocator?: boolean;
  /**
   * Turns on XLA's automatic clustering, on CPUs too. Graphs with collective ops may then deadlock
   * (docs/contribute/design-notes.md#gpus-and-xla). Default: false.
   */
  readonly xla?: boolean;
}

/** @throws RuntimeOptionsError naming every option out of its range */
export function checkSessionOptions(options: SessionOptions): void {
  const { intraOpThreads, interOpThreads, gpuMemoryFraction } = options;
  const problems = Object.entries({ intraOpThreads, interOpThreads })
    .filter(([, threads]) => threads !== undefined && !(Number.isInteger(threads) && threads >= 0))
    .map(([name, threads]) => `${name} must be an integer of at least 0, got ${threads}`);
  if (gpuMemoryFraction !== undefined && !(gpuMemoryFraction > 0 && gpuMemoryFraction <= 1)) {
    problems.push(`gpuMemoryFraction must be above 0 and at most 1, got ${gpuMemoryFraction}`);
  }
  if (problems.length > 0) {
    throw new RuntimeOptionsError(problems);
  }
}

/** This is `Toggle.OFF` of rewriter_config.proto. */
const OFF = 2;

/** The timestamped allocator records an event after this many ops, to learn which memory they have finished with. */
const KERNELS_PER_TIMESTAMP = 8;

/**
 * Encodes the few fields of TensorFlow's ConfigProto that Circlet sets. The field numbers are those of config.proto and
 * rewriter_config.proto in tensorflow/core/protobuf.
 *
 * @param channelsFirst - Lets TensorFlow's layout optimizer convert the graph's convolutions from NHWC to NCHW.
 * @param skipsGraphOptimizer - Turns TensorFlow's graph optimizer off, for a graph that is already folded and fused.
 */
export function encodeConfigProto(
  options: SessionOptions,
  channelsFirst: boolean = false,
  skipsGraphOptimizer: boolean = false,
): Uint8Array {
  const {
    intraOpThreads,
    interOpThreads,
    gpuMemoryFraction,
    gpuMemoryGrowth = true,
    timestampedAllocator,
    xla,
  } = options;
  const { threadsSpin } = options;
  const writer = protobuf.Writer.create();
  // A field's tag is (number << 3) | wire type. The type is 0 for an integer, 1 for a double and 2 for a message.
  const integer = (field: number, value: number): void => void writer.uint32(field << 3).uint32(value);
  const message = (field: number, writeFields: () => void): void => {
    writer.uint32((field << 3) | 2).fork();
    writeFields();
    writer.ldelim();
  };
  const graphOptions = (field: number, writeFields: () => void): void =>
    message(/* graph_options */ 10, () => message(field, writeFields));
  if (intraOpThreads !== undefined) integer(2, intraOpThreads);
  if (interOpThreads !== undefined) integer(5, interOpThreads);
  if (threadsSpin === false) message(/* experimental */ 16, () => integer(9, 1)); // disable_thread_spinning
  if (gpuMemoryFraction !== undefined || gpuMemoryGrowth || timestampedAllocator === true) {
    // gpu_options
    message(6, () => {
      if (gpuMemoryFraction !== undefined) writer.uint32((1 << 3) | 1).double(gpuMemoryFraction);
      if (gpuMemoryGrowth) integer(4, 1);
      if (timestampedAllocator !== true) return;
      message(/* experimental */ 9, () => {
        integer(5, 1); // timestamped_allocator
        integer(7, KERNELS_PER_TIMESTAMP); // kernel_tracker_max_interval
      });
    });
  }
  // Traced graphs have no loops, branches or functions to inline, and already share equal constants. The passes that
  // look for those, and a second round of all passes, would only add seconds to the start (docs/contribute/design-notes.md#start-up-time).
  graphOptions(/* rewrite_options */ 10, () => {
    if (!channelsFirst) integer(1, OFF); // layout_optimizer
    integer(4, 1); // memory_optimization: NO_MEM_OPT
    integer(9, OFF); // loop_optimization
    integer(12, 1); // meta_optimizer_iterations: ONE
    if (skipsGraphOptimizer) integer(19, 1); // disable_meta_optimizer
    integer(22, OFF); // implementation_selector
    integer(32, 1); // disable_tfg_optimizer
  });
  if (xla === true) graphOptions(3, () => integer(5, 1)); // optimizer_options.global_jit_level: ON_1
  return writer.finish();
}
