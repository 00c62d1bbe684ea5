import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** This environment variable names the folder in which `probe.ts` writes. */
export const PROBE_FOLDER = 'CIRCLET_BENCH_PROBE';

/** The usage of one process, sampled once a second. */
export interface Sample {
  /** This is `coordinator`, `worker`, or `other` for an image decoder. */
  readonly program: string;
  readonly atMs: number;
  /** The total CPU time of all threads. */
  readonly processorMs: number;
  /** The total CPU time of the JavaScript thread, or null if the system does not report it. */
  readonly threadMs: number | null;
  /** The CPU time of the longest event loop iteration in this second. */
  readonly workMs: number;
  /** The largest delay of a timer in this second. */
  readonly delayMs: number;
}

/** A time window in which one kind of monitoring was active. */
export interface Window {
  readonly beginMs: number;
  readonly endMs: number;
}

/** A run's CPU usage over a set of windows. */
export interface Usage {
  /** The coordinator's CPU time per second. */
  readonly coordinator: number;
  /** The CPU time of the workers' JavaScript threads per step. */
  readonly workerThreads: number;
  /** The CPU time of all processes per step. */
  readonly all: number;
  /** The coordinator's longest event loop iteration in each second, in milliseconds. */
  readonly works: readonly number[];
  readonly delays: readonly number[];
}

/** Reads the samples, grouped by process. */
export function readSamples(folder: string): Sample[][] {
  return readdirSync(folder).map((name) =>
    readFileSync(join(folder, name), 'utf8')
      .split('\n')
      // The last line may be incomplete, because the process was killed.
      .slice(0, -1)
      .map((line) => JSON.parse(line) as Sample),
  );
}

/** Sums the usage within the windows, from each process's samples and the times at which steps were applied. */
export function usageIn(
  processes: readonly (readonly Sample[])[],
  stepsMs: readonly number[],
  windows: readonly Window[],
): Usage {
  const inWindow = ({ beginMs, endMs }: Window, atMs: number): boolean => atMs >= beginMs && atMs <= endMs;
  const seconds = windows.reduce((sum, { beginMs, endMs }) => sum + (endMs - beginMs) / 1_000, 0);
  const stepsPerSecond = stepsMs.filter((atMs) => windows.some((window) => inWindow(window, atMs))).length / seconds;
  let [coordinator, workerThreads, all] = [0, 0, 0];
  const worst: Sample[] = [];
  for (const samples of processes) {
    let [ms, processorMs, threadMs] = [0, 0, 0];
    for (const window of windows) {
      const inside = samples.filter(({ atMs }) => inWindow(window, atMs));
      const [first, last] = [inside[0], inside.at(-1)];
      if (first === undefined || last === undefined) continue;
      ms += last.atMs - first.atMs;
      processorMs += last.processorMs - first.processorMs;
      threadMs += (last.threadMs ?? NaN) - (first.threadMs ?? NaN);
      // The first sample is skipped, because it covers the second before the window.
      if (first.program === 'coordinator') worst.push(...inside.slice(1));
    }
    if (ms === 0) continue;
    all += processorMs / ms;
    if (samples[0]?.program === 'coordinator') coordinator += processorMs / ms;
    if (samples[0]?.program === 'worker') workerThreads += threadMs / ms;
  }
  return {
    coordinator,
    workerThreads: workerThreads / stepsPerSecond,
    all: all / stepsPerSecond,
    works: worst.map(({ workMs }) => workMs),
    delays: worst.map(({ delayMs }) => delayMs),
  };
}
