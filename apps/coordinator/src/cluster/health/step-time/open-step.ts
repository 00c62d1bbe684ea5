import { NO_STEP_TIME, PAUSES, secondsOf, type StepPart, type StepTime } from '../../run-folder/step-time.ts';

const PART_OF_PHASE = new Map<string, StepPart>([
  ['waiting for data', 'images'],
  ['validation', 'validation'],
  ['evaluation', 'validation'],
  ['replica audit', 'checkpoint'],
  ['checkpoint', 'checkpoint'],
]);

/**
 * Follows the time since the last step by the workers' heartbeats. A worker reports a step only when it has ended, which
 * a long validation or a stalled disk may put off for many minutes.
 */
export class OpenStep {
  /** The parts that are known so far. */
  time: StepTime = NO_STEP_TIME;
  readonly #beginMs: number;
  #lastHeardMs: number;
  #lastPart: StepPart = 'images';
  #hasCompiled = false;

  constructor(nowMs: number) {
    this.#beginMs = this.#lastHeardMs = nowMs;
  }

  /** Takes a worker's phase, and returns whether that has added to `time`. */
  heard(phase: string, nowMs: number): boolean {
    this.#hasCompiled ||= phase === 'compiling';
    // A wait for the disk hides the phase that needs the images.
    const reading = this.#lastPart === 'validation' ? 'validation' : 'images';
    const part = phase === 'waiting for the disk' ? reading : PART_OF_PHASE.get(phase);
    if (part === undefined) return false;
    this.#lastPart = part;
    this.time = { ...this.time, [part]: (this.time[part] ?? 0) + (nowMs - this.#lastHeardMs) / 1000 };
    this.#lastHeardMs = nowMs;
    return true;
  }

  skipTo(nowMs: number): void {
    this.#lastHeardMs = nowMs;
  }

  /** Returns how long the step has taken so far, without the pauses before it. One that compiles is never overdue. */
  seconds(nowMs: number): number {
    return this.#hasCompiled ? 0 : (nowMs - this.#beginMs) / 1000 - secondsOf(this.time, PAUSES);
  }
}
