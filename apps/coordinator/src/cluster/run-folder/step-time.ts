import { percent } from '@circlet/common/internal/rounded';
import { z } from 'zod';

/**
 * Says where the time of some training steps went, in seconds. The four parts add up to the steps' duration, which
 * leaves out the validations and checkpoints between them.
 */
export interface StepTime {
  /** The number of steps that were measured. The first step of a process group compiles, and is left out. */
  readonly steps: number;
  /** The time that the median worker computed. */
  readonly computing: number;
  /** The time by which waits for images delayed the steps, whichever worker waited. */
  readonly images: number;
  /** The time that even the last worker to arrive waited for collective ops. Within a host, they use shared memory. */
  readonly network: number;
  /** The time that the slowest worker computed for longer than the median one. */
  readonly slowerWorker: number;
}

const AMOUNT = z.number().nonnegative();

export const STEP_TIME: z.ZodType<StepTime> = z.object({
  steps: AMOUNT,
  computing: AMOUNT,
  images: AMOUNT,
  network: AMOUNT,
  slowerWorker: AMOUNT,
});

export type StepPart = Exclude<keyof StepTime, 'steps'>;

const PART_WORDS: Readonly<Record<StepPart, string>> = {
  computing: 'computing',
  images: 'waiting for images',
  network: 'waiting for the network',
  slowerWorker: 'waiting for a slower worker',
};

export const STEP_PARTS = Object.keys(PART_WORDS) as readonly StepPart[];

export const NO_STEP_TIME: StepTime = { steps: 0, computing: 0, images: 0, network: 0, slowerWorker: 0 };

export function addStepTimes(a: StepTime, b: StepTime): StepTime {
  return {
    steps: a.steps + b.steps,
    computing: a.computing + b.computing,
    images: a.images + b.images,
    network: a.network + b.network,
    slowerWorker: a.slowerWorker + b.slowerWorker,
  };
}

export function secondsOf(time: StepTime): number {
  return STEP_PARTS.reduce((sum, part) => sum + time[part], 0);
}

/** Returns the time unless it is empty, and so has no shares. */
export function ifMeasured(time: StepTime | undefined): StepTime | null {
  return time !== undefined && time.steps > 0 && secondsOf(time) > 0 ? time : null;
}

/** Lists the parts with their words, and with whole percentages that add up to 100. */
export function listParts(time: StepTime): { part: StepPart; words: string; seconds: number; percentage: number }[] {
  const exact = STEP_PARTS.map((part) => (100 * time[part]) / secondsOf(time));
  const numRoundedUp = 100 - exact.reduce((sum, value) => sum + Math.floor(value), 0);
  const byRemainder = [...exact.keys()].sort((a, b) => ((exact[b] as number) % 1) - ((exact[a] as number) % 1));
  return STEP_PARTS.map((part, at) => ({
    part,
    words: PART_WORDS[part],
    seconds: time[part],
    percentage: Math.floor(exact[at] as number) + Number(byRemainder.indexOf(at) < numRoundedUp),
  }));
}

/** Formats a time as `412 ms: 88 % computing, 0 % waiting for images, …`. */
export function describeStepTime(time: StepTime): string {
  const ms = (1000 * secondsOf(time)) / time.steps;
  const length = ms < 1000 ? `${Number(ms.toPrecision(3))} ms` : `${(ms / 1000).toFixed(1)} s`;
  const shares = listParts(time).map(({ words, percentage }) => `${percent(percentage / 100)} ${words}`);
  return `${length}: ${shares.join(', ')}`;
}

/** Returns the line that the log, the dashboard and the closing lines show. */
export function stepTimeLine(time: StepTime): string {
  return `A step takes ${describeStepTime(time)}.`;
}
