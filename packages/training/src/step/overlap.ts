import type { PortTimes } from '@circlet/tensorflow';
import type { ExchangeTimes } from '../trainer.ts';

/** How much of a step's gradient all-reduce overlapped with its backward pass. */
export interface Overlap {
  /** The time at which the last gradient was ready. */
  readonly backwardEndMs: number;
  /** The time in which an all-reduce was in progress, including the wait for slower ranks. */
  readonly allReduceSeconds: number;
  /** The part of `allReduceSeconds` before the last gradient was ready. */
  readonly hiddenSeconds: number;
}

/**
 * Measures the overlap from the timings of a graph's collective ops ("ports"). Only the `bulk` stream counts, which
 * carries the gradient buckets in turn. The `urgent` ops block the computation, so they never overlap with it.
 */
export function overlapOf(times: readonly PortTimes[]): Overlap | null {
  const bulk = times.filter(({ port }) => port.lane === 'bulk');
  if (bulk.length === 0) return null;
  // `leftMs` is the time at which the graph had computed the op's input.
  const backwardEndMs = Math.max(...bulk.map(({ leftMs }) => leftMs));
  const seconds = (until: number): number =>
    bulk.reduce((sum, { beginMs, endMs }) => sum + Math.max(0, Math.min(endMs, until) - beginMs), 0) / 1000;
  return { backwardEndMs, allReduceSeconds: seconds(Infinity), hiddenSeconds: seconds(backwardEndMs) };
}

/** Converts a collective op's timing to seconds since the start of the step. */
export function exchangeTimes({ port, leftMs, endMs }: PortTimes, beginMs: number): ExchangeTimes {
  const { name, kind, lane, numElements } = port;
  const bytes = numElements * Float32Array.BYTES_PER_ELEMENT;
  return { name, kind, lane, bytes, readySeconds: (leftMs - beginMs) / 1000, endSeconds: (endMs - beginMs) / 1000 };
}
