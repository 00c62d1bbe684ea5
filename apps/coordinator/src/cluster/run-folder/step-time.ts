import { counted } from '@circlet/common';
import { percent } from '@circlet/common/internal/rounded';
import { z } from 'zod';

/**
 * Says where the time of some training steps went, in seconds. The first four parts add up to the steps' own duration.
 * With the pauses between the steps, which earlier releases did not record, they add up to the time on the clock.
 */
export interface StepTime {
  /** The number of steps that were measured. Those in which a worker compiled a graph are left out. */
  readonly steps: number;
  /** The time that the median worker computed. */
  readonly computing: number;
  /** The time by which waits for images delayed the steps, whichever worker waited. */
  readonly images: number;
  /** The time that even the last worker to arrive waited for collective ops. Within a host, they use shared memory. */
  readonly network: number;
  /** The time that the slowest worker computed for longer than the median one. */
  readonly slowerWorker: number;
  /** The time for which validations paused the training. */
  readonly validation?: number | undefined;
  /** The time for which checkpoints paused the training. Writing them in the background does not count. */
  readonly checkpoint?: number | undefined;
}

const AMOUNT = z.number().nonnegative();

export const STEP_TIME: z.ZodType<StepTime> = z.object({
  steps: AMOUNT,
  computing: AMOUNT,
  images: AMOUNT,
  network: AMOUNT,
  slowerWorker: AMOUNT,
  validation: AMOUNT.optional(),
  checkpoint: AMOUNT.optional(),
});

export type StepPart = Exclude<keyof StepTime, 'steps'>;

export const PART_WORDS: Readonly<Record<StepPart, string>> = {
  computing: 'computing',
  images: 'waiting for images',
  network: 'waiting for the all-reduce',
  slowerWorker: 'waiting for a slower worker',
  validation: 'validating',
  checkpoint: 'saving checkpoints',
};

export const ALL_PARTS = Object.keys(PART_WORDS) as readonly StepPart[];
export const PAUSES: readonly StepPart[] = ['validation', 'checkpoint'];
export const STEP_PARTS: readonly StepPart[] = ALL_PARTS.filter((part) => !PAUSES.includes(part));

export const NO_STEP_TIME: StepTime = {
  steps: 0,
  computing: 0,
  images: 0,
  network: 0,
  slowerWorker: 0,
  validation: 0,
  checkpoint: 0,
};

/** Combines two times field by field. */
export function combineStepTimes(a: StepTime, b: StepTime, combine: (a: number, b: number) => number): StepTime {
  const time = { ...NO_STEP_TIME, steps: combine(a.steps, b.steps) };
  for (const part of ALL_PARTS) time[part] = combine(a[part] ?? 0, b[part] ?? 0);
  return time;
}

export function addStepTimes(a: StepTime, b: StepTime): StepTime {
  return combineStepTimes(a, b, (first, second) => first + second);
}

export function secondsOf(time: StepTime, parts: readonly StepPart[] = ALL_PARTS): number {
  return parts.reduce((sum, part) => sum + (time[part] ?? 0), 0);
}

/** Returns the time unless it is empty, and so has no shares. */
export function ifMeasured(time: StepTime | undefined): StepTime | null {
  return time !== undefined && time.steps > 0 && secondsOf(time) > 0 ? time : null;
}

/** Lists the parts with their words, and with whole percentages that add up to 100. A pause that never came is left out. */
export function listParts(time: StepTime): { part: StepPart; words: string; seconds: number; percentage: number }[] {
  const parts = ALL_PARTS.filter((part) => STEP_PARTS.includes(part) || (time[part] ?? 0) > 0);
  const exact = parts.map((part) => (100 * (time[part] ?? 0)) / secondsOf(time));
  const numRoundedUp = 100 - exact.reduce((sum, value) => sum + Math.floor(value), 0);
  const byRemainder = [...exact.keys()].sort((a, b) => ((exact[b] as number) % 1) - ((exact[a] as number) % 1));
  return parts.map((part, at) => ({
    part,
    words: PART_WORDS[part],
    seconds: time[part] ?? 0,
    percentage: Math.floor(exact[at] as number) + Number(byRemainder.indexOf(at) < numRoundedUp),
  }));
}

/** Says which steps an account covers. */
export type Span = 'recent' | 'this job' | 'all jobs';

/** Formats a time as `412 ms (mean of the last 150 steps): 88 % computing, 0 % waiting for images, …`. */
export function describeStepTime(time: StepTime, span: Span): string {
  const ms = (1000 * secondsOf(time)) / time.steps;
  const length = ms < 1000 ? `${Number(ms.toPrecision(3))} ms` : `${(ms / 1000).toFixed(1)} s`;
  const shares = listParts(time).map(({ words, percentage }) => `${percent(percentage / 100)} ${words}`);
  const steps = counted(time.steps, 'step');
  const covered = span === 'recent' ? `the last ${steps}` : `${steps} of ${span}`;
  return `${length} (mean of ${covered}): ${shares.join(', ')}`;
}

/** Returns the line that the log, the dashboard and the closing lines show. */
export function stepTimeLine(time: StepTime, span: Span): string {
  return `A step takes ${describeStepTime(time, span)}.`;
}
