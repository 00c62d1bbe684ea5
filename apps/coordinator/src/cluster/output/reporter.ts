import type { WorkerFacts } from '@circlet/dashboard';
import type { ControlBodies } from '@circlet/protocol';
import type { Report } from './report.ts';

/** Shows a run's progress to the user, as terminal text, JSON lines or library events. */
export interface Reporter extends Disposable {
  /** Reports an event of events.jsonl. */
  event(event: string, fields?: Readonly<Record<string, unknown>>): void;
  note(text: string): void;
  warn(text: string): void;
  /** Reports an applied step. */
  progress(progress: Progress, run: RunShape): void;
  /** Updates the list of workers and their current phases. */
  workers(workers: readonly WorkerFacts[]): void;
  evaluation(evaluation: ControlBodies['evaluation']): void;
  /** Prints the final report. `page` is the path of the HTML report, or null if there is none. */
  report(report: Report, directory: string, page: string | null): void;
  /** Reports the error that ends the run. The program also prints it on standard error. */
  failed(error: Error): void;
  /** Also writes the log to this file, from its first line on. */
  logTo?(path: string): void;
}

export type Progress = ControlBodies['progress'];

/** The length and size of a run, against which its progress is measured. */
export interface RunShape {
  readonly totalSteps: number;
  readonly stepsPerEpoch: number;
  /** After a resume with another batch size, the epochs are this many steps ahead of the step count. */
  readonly stepOffset?: number | undefined;
  readonly firstStep: number;
  readonly worldSize: number;
  /** When the first step began. */
  readonly startedAtMs: number;
}

export interface Rate {
  readonly imagesPerSecond: number;
  readonly remainingSeconds: number;
}

/**
 * Returns a function that estimates throughput and remaining time. It averages over all steps after the first, which
 * includes compilation. Until there is a second step, it uses the time since the run started.
 */
export function rateMeter(): (progress: Progress, run: RunShape, nowMs: number) => Rate {
  let first: { readonly step: number; readonly atMs: number } | null = null;
  return ({ step, images, seconds: phases }, { firstStep, startedAtMs, totalSteps }, nowMs) => {
    first ??= { step, atMs: nowMs };
    const hasSecondStep = step > first.step;
    const numSteps = Math.max(1, hasSecondStep ? step - first.step : step - firstStep + 1);
    const elapsed = (nowMs - (hasSecondStep ? first.atMs : startedAtMs)) / 1000;
    // A lone first step is timed by its own phases, because `elapsed` includes one-time work such as a linear probe.
    const phaseSeconds = !hasSecondStep && numSteps === 1 ? phases.reduce((sum, { seconds }) => sum + seconds, 0) : 0;
    // `phaseSeconds` is 0 in every other case, and the elapsed time is used.
    const seconds = Math.max(1e-3, phaseSeconds > 0 ? Math.min(phaseSeconds, elapsed) : elapsed);
    const stepsPerSecond = numSteps / seconds;
    return {
      imagesPerSecond: stepsPerSecond * images,
      remainingSeconds: Math.max(0, totalSteps - step - 1) / stepsPerSecond,
    };
  };
}
