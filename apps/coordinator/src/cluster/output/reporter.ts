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
