import type { Trainer } from '@circlet/training';

/** Nothing is precompiled during this many first steps of a process group, because the user is waiting for them. */
const FIRST_STEPS = 3;
/** Tracing starts this long after the gradient graph, so that TensorFlow computes while JavaScript traces. */
const TRACE_DELAY_MS = 20;

/**
 * Compiles the graphs for neighboring world sizes ahead of time, so that a resize does not wait for a compilation. It
 * tries one rank fewer, then one more, then two fewer (a lost host), and compiles at most one graph in each step. A
 * run seldom grows beyond its planned number of micro-batches, and with `hasShardedHead` a resize builds a new trainer.
 *
 * @param announce - Reports that the event loop is about to block. Its result is disposed of after the compilation.
 * @returns A function to call whenever a step has started to compute its gradients.
 */
export function precompileForResize(
  trainer: Pick<Trainer, 'compileAhead'>,
  {
    size,
    numMicroBatches,
    hasShardedHead,
  }: { readonly size: number; readonly numMicroBatches: number; readonly hasShardedHead: boolean },
  signal: AbortSignal,
  announce: () => Disposable,
): () => void {
  const sizes = hasShardedHead
    ? []
    : [size - 1, size + 1, size - 2].filter((count) => count >= 1 && count <= Math.max(size, numMicroBatches));
  let steps = 0;
  return () => {
    if (sizes.length === 0 || ++steps <= FIRST_STEPS) return;
    const announced = announce();
    setTimeout(() => {
      using _untilCompiled = announced;
      while (!signal.aborted && sizes[0] !== undefined && !tryCompileAhead(trainer, sizes[0])) sizes.shift();
    }, TRACE_DELAY_MS).unref();
  };
}

/** Compiles a missing graph, and returns whether it did. If that fails, only a generation that needs the graph reports it. */
export function tryCompileAhead(trainer: Pick<Trainer, 'compileAhead'>, size: number): boolean {
  try {
    return trainer.compileAhead(size);
  } catch {
    return false;
  }
}
