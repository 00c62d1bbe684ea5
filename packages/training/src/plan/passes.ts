/** A pass over the network on this rank; seconds since the `beginMs` of the step. */
export interface Pass {
  /** Both in one where nobody can say when the loss was there: on GPUs, and in the deterministic mode. */
  readonly name: 'forward' | 'backward' | 'forward and backward';
  readonly beginSeconds: number;
  readonly endSeconds: number;
}

/** When a gradient program ran, on the clock of `performance.now()`. */
export interface RunTimes {
  readonly beginMs: number;
  readonly endMs: number;
  /** Until its loss was there; NaN where nobody can say. */
  readonly forwardSeconds: number;
}

export interface StepTimes {
  readonly beginMs: number;
  /** With cached gradients: all images had been embedded and the losses differentiated, before the first run; else null. */
  readonly embeddedMs: number | null;
  readonly runs: readonly RunTimes[];
  /** The last gradient was there; what was left of the last run are sums over ranks. */
  readonly backwardEndMs: number;
}

/** In the order in which they happened. */
export function passesOf({ beginMs, embeddedMs, runs, backwardEndMs }: StepTimes): Pass[] {
  const pass = (name: Pass['name'], fromMs: number, toMs: number): Pass => ({
    name,
    beginSeconds: (fromMs - beginMs) / 1000,
    endSeconds: (toMs - beginMs) / 1000,
  });
  const passesOfRun = (run: RunTimes): Pass[] => {
    const endMs = Math.min(run.endMs, backwardEndMs);
    if (Number.isNaN(run.forwardSeconds)) return [pass('forward and backward', run.beginMs, endMs)];
    const lossMs = Math.min(run.beginMs + 1000 * run.forwardSeconds, endMs);
    return [pass('forward', run.beginMs, lossMs), pass('backward', lossMs, endMs)];
  };
  return [...(embeddedMs === null ? [] : [pass('forward', beginMs, embeddedMs)]), ...runs.flatMap(passesOfRun)];
}
