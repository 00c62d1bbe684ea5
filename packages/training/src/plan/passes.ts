/** A forward or backward pass on this rank, for timelines. Its times are seconds since the step's `beginMs`. */
export interface Pass {
  /** The two passes are reported as one where the loss cannot be timed: on GPUs, and in deterministic mode. */
  readonly name: 'forward' | 'backward' | 'forward and backward';
  readonly beginSeconds: number;
  readonly endSeconds: number;
}

/** The times of one execution of a gradient graph, on the clock of `performance.now()`. */
export interface GraphTimes {
  readonly beginMs: number;
  readonly endMs: number;
  /** The time until the loss was computed, or NaN where it cannot be measured. */
  readonly forwardSeconds: number;
}

export interface StepTimes {
  readonly beginMs: number;
  /** When gradient caching's first pass, which embeds the batch and differentiates the loss, ended. Else null. */
  readonly embeddedMs: number | null;
  /** The executions of the compiled forward and backward graph, one for each gradient accumulation step. */
  readonly graphs: readonly GraphTimes[];
  /** This is when the last gradient was computed. After it, the last graph only waited for the all-reduce. */
  readonly backwardEndMs: number;
}

/** Converts a step's timestamps into its forward and backward passes, in chronological order. */
export function passesOf({ beginMs, embeddedMs, graphs, backwardEndMs }: StepTimes): Pass[] {
  const pass = (name: Pass['name'], fromMs: number, toMs: number): Pass => ({
    name,
    beginSeconds: (fromMs - beginMs) / 1000,
    endSeconds: (toMs - beginMs) / 1000,
  });
  const passesOfGraph = (graph: GraphTimes): Pass[] => {
    const endMs = Math.min(graph.endMs, backwardEndMs);
    if (Number.isNaN(graph.forwardSeconds)) return [pass('forward and backward', graph.beginMs, endMs)];
    const lossMs = Math.min(graph.beginMs + 1000 * graph.forwardSeconds, endMs);
    return [pass('forward', graph.beginMs, lossMs), pass('backward', lossMs, endMs)];
  };
  return [...(embeddedMs === null ? [] : [pass('forward', beginMs, embeddedMs)]), ...graphs.flatMap(passesOfGraph)];
}
