import type { ControlBodies } from '@circlet/protocol';
import { workerClock, type WorkerClock } from './worker-clock.ts';

/** The traces that one worker has sent. */
export interface TracedWorker {
  readonly rank: number;
  readonly host: string;
  readonly pid: number;
  /** In the order in which they were sent. */
  readonly steps: readonly ControlBodies['trace'][];
}

type Span = ControlBodies['trace']['spans'][number];
/** `ph` is an event's type: `M` is metadata, `X` a whole span, and `b` and `e` begin and end an async span. */
type Event = Readonly<Record<string, unknown>>;

interface TimedWorker extends TracedWorker {
  readonly clock: WorkerClock;
  readonly uncertaintyMs: number;
}

/**
 * Writes the workers' traces in Chrome's Trace Event Format, which Perfetto and chrome://tracing read. Each rank is a
 * process and each track a thread, all on the coordinator's clock. The text comes in pieces, because it may exceed the
 * maximum string length. A worker without clock readings is omitted, because its times cannot be converted.
 */
export function* chromeTrace(workers: readonly TracedWorker[]): Generator<string> {
  const timed = workers.flatMap(withClock).toSorted((a, b) => a.rank - b.rank);
  const otherData = {
    clock: 'of the coordinator, in microseconds since it was started',
    // The order of two ranks' events is certain if they are further apart than the sum of both uncertainties.
    uncertaintyMs: Object.fromEntries(timed.map(({ rank, uncertaintyMs }) => [rank, uncertaintyMs])),
  };
  yield `{"displayTimeUnit":"ms","otherData":${JSON.stringify(otherData)},"traceEvents":[`;
  let separator = '\n';
  for (const worker of timed) {
    const tracks = tracksOf(worker);
    yield separator + linesOf(metadataEvents(worker, tracks));
    separator = ',\n';
    for (const { spans } of worker.steps) {
      if (spans.length > 0) yield separator + linesOf(spans.flatMap((span) => spanEvents(span, worker, tracks)));
    }
  }
  yield '\n]}\n';
}

function withClock(worker: TracedWorker): TimedWorker[] {
  const clock = workerClock(worker.steps.flatMap(({ readings }) => readings));
  if (clock === null) return [];
  let uncertaintyMs = 0;
  for (const { beginMs, endMs } of worker.steps.flatMap(({ spans }) => spans)) {
    uncertaintyMs = Math.max(uncertaintyMs, clock.uncertaintyMs(beginMs), clock.uncertaintyMs(endMs));
  }
  return [{ ...worker, clock, uncertaintyMs }];
}

/** Returns a worker's tracks in display order: the step first, then the others by name. */
function tracksOf({ steps }: TracedWorker): readonly string[] {
  const names = new Set(steps.flatMap(({ spans }) => spans.map(({ track }) => track)));
  return [...names].toSorted((a, b) => Number(b === 'step') - Number(a === 'step') || (a < b ? -1 : 1));
}

function metadataEvents({ rank, host, pid, uncertaintyMs }: TimedWorker, tracks: readonly string[]): Event[] {
  const metadata = (what: string, tid: number, args: Event): Event => ({ ph: 'M', pid: rank, tid, name: what, args });
  return [
    metadata('process_name', 0, { name: `rank ${rank} (pid ${pid} on ${host})` }),
    metadata('process_labels', 0, { labels: `clock ±${uncertaintyMs.toFixed(3)} ms` }),
    metadata('process_sort_index', 0, { sort_index: rank }),
    ...tracks.flatMap((track, tid) => [
      metadata('thread_name', tid, { name: track }),
      metadata('thread_sort_index', tid, { sort_index: tid }),
    ]),
  ];
}

function spanEvents(
  { track, name, beginMs, endMs, overlaps }: Span,
  { rank, clock }: TimedWorker,
  tracks: readonly string[],
): Event[] {
  const beginUs = microseconds(clock.toCoordinatorMs(beginMs));
  const endUs = microseconds(clock.toCoordinatorMs(endMs));
  const shared = { pid: rank, tid: tracks.indexOf(track), cat: track, name };
  // The subtraction adds floating-point noise, which `microseconds` rounds off. It takes milliseconds, hence / 1000.
  if (!overlaps) return [{ ph: 'X', ...shared, ts: beginUs, dur: microseconds((endUs - beginUs) / 1000) }];
  // Spans on one thread must nest, so overlapping ones become async events with a row for each name.
  const id = `${rank}/${name}`;
  return [
    { ph: 'b', ...shared, id, ts: beginUs },
    { ph: 'e', ...shared, id, ts: endUs },
  ];
}

/** Converts to microseconds, rounded to a nanosecond. */
function microseconds(ms: number): number {
  return Math.round(ms * 1e6) / 1e3;
}

function linesOf(events: readonly Event[]): string {
  return events.map((event) => JSON.stringify(event)).join(',\n');
}
