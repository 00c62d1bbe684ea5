// Splits a step's time into computation and communication. Gradient buckets are all-reduced during the backward pass.
// If that pass ends at 500 ms and the all-reduces last from 100 to 600 ms, 400 ms are hidden and the step waits 100 ms.
import type { PortTimes } from '@circlet/tensorflow';
import { passesOf, type GraphTimes } from '../plan/passes.ts';
import type { ExchangeTimes, PendingStep } from '../trainer.ts';
import type { CachedGradients } from './gradient-cache.ts';

export type StepTimings = Pick<PendingStep, 'seconds' | 'beginMs' | 'passes' | 'exchanges'>;

/**
 * Summarises the timings of a step's graphs and of the collective ops inside them.
 *
 * @param measured - `embeddedMs` is the end of gradient caching's first pass, if there is one. `gatherWaitMs` and
 * `normSyncMs` are the waits outside the graphs, for all-gathers and for rank 0's gradient norms.
 */
export function timingsOf(
  graphs: { readonly times: GraphTimes[]; readonly collectiveTimes: PortTimes[] },
  cached: CachedGradients | null,
  measured: { beginMs: number; embeddedMs: number | null; gatherWaitMs: number; normSyncMs: number },
): StepTimings {
  const { beginMs, embeddedMs, gatherWaitMs, normSyncMs } = measured;
  const endMs = graphs.times.at(-1)?.endMs ?? beginMs;
  const overlap = overlapOf(graphs.collectiveTimes);
  const backwardEndMs = overlap?.backwardEndMs ?? endMs;
  graphs.collectiveTimes.sort((a, b) => a.port.index - b.port.index);
  const inStartOrder = [...(cached?.collectiveTimes ?? []), ...graphs.collectiveTimes];
  return {
    seconds: {
      forwardBackward: (backwardEndMs - beginMs) / 1000,
      gatherWait: gatherWaitMs / 1000,
      allReduceWait: (endMs - backwardEndMs + normSyncMs) / 1000,
      allReduce: overlap?.allReduceSeconds ?? 0,
      allReduceHidden: overlap?.hiddenSeconds ?? 0,
    },
    beginMs,
    passes: passesOf({ beginMs, embeddedMs, graphs: graphs.times, backwardEndMs }),
    exchanges: inStartOrder.map((times) => exchangeTimes(times, beginMs)),
  };
}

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
 * Measures the overlap from the timings of a graph's collective ops. Only the `bulk` stream counts, which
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
