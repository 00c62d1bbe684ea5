import type { StepPhase } from '@circlet/protocol';
import type { PhaseTimes } from '../telemetry/step-timeline.ts';

/** Times the phases of a step, such as waiting for data, and reports the current one. */
export interface Phases {
  run<T>(phase: StepPhase, step: number, body: () => Promise<T>): Promise<T>;
  /** Returns the seconds spent in each phase since the last call. */
  take(): Record<string, number>;
}

/** Creates the timer. `announce` is called when a phase starts, and `onPhase` when it ends. */
export function stepPhases(
  announce: (step: number, phase: string) => void,
  onPhase: (times: PhaseTimes) => void = () => undefined,
): Phases {
  let seconds: Record<string, number> = {};
  return {
    async run(phase, step, body) {
      announce(step, phase);
      const beginMs = performance.now();
      try {
        return await body();
      } finally {
        const endMs = performance.now();
        seconds[phase] = (seconds[phase] ?? 0) + (endMs - beginMs) / 1000;
        onPhase({ phase, step, beginMs, endMs });
      }
    },
    take() {
      const taken = seconds;
      seconds = {};
      return taken;
    },
  };
}
