interface Waiting<Input, Output> {
  readonly input: Input;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (output: Output) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Turns a function of many inputs into a function of one. One batch runs at a time, and whatever arrives meanwhile forms the next, so
 * an idle model adds no delay and a busy one fills its batches. An input whose signal has aborted by its turn is not computed.
 *
 * @param sizes - The batch sizes that `run` accepts, in descending order and ending with 1.
 */
export function batcher<Input, Output>(
  sizes: readonly number[],
  run: (inputs: readonly Input[]) => Promise<readonly Output[]>,
): (input: Input, signal?: AbortSignal) => Promise<Output> {
  let queue: Waiting<Input, Output>[] = [];
  let isRunning = false;
  const runBatches = async (): Promise<void> => {
    for (;;) {
      for (const { signal, reject } of queue) if (signal?.aborted === true) reject(signal.reason);
      queue = queue.filter(({ signal }) => signal?.aborted !== true);
      const size = sizes.find((candidate) => candidate <= queue.length);
      if (size === undefined) break;
      const batch = queue.splice(0, size);
      try {
        const outputs = await run(batch.map(({ input }) => input));
        batch.forEach(({ resolve }, at) => resolve(outputs[at] as Output));
      } catch (error) {
        batch.forEach(({ reject }) => reject(error));
      }
    }
    isRunning = false;
  };
  return (input, signal) =>
    new Promise((resolve, reject) => {
      queue.push({ input, signal, resolve, reject });
      if (!isRunning) setImmediate(() => void runBatches());
      isRunning = true;
    });
}

/** Returns the `sizes` of a function that takes any number of inputs up to a limit. */
export function sizesUpTo(largest: number): number[] {
  return Array.from({ length: largest }, (_, at) => largest - at);
}
