import type { StepTimelineFacts, TimelineSpan } from '@circlet/dashboard';
import { type ControlBodies, reportIntervalMs } from '@circlet/protocol';
import { isInGeneration, type MembershipState } from '../membership/state.ts';
import { type ClockReading, workerClock } from '../telemetry/timeline/worker-clock.ts';

type Trace = ControlBodies['trace'];

/** Collects one step's trace from all workers, on a common clock, every few seconds while the dashboard is open. */
export interface StepTimelines {
  /** Records that the optimizer has applied this step. */
  applied(step: number): void;
  receive(rank: number, trace: Trace): void;
  tick(): void;
  readonly latest: StepTimelineFacts | null;
}

export interface StepTimelinesDependencies {
  readonly state: () => MembershipState;
  readonly nowMs: () => number;
  /** Asks a worker for the trace of one step. */
  readonly wantTimeline: (id: string, step: number) => void;
  /** Whether workers already send the trace of every step, because of `--trace`. */
  readonly isTraced: boolean;
  readonly isWatched: () => boolean;
  /** Is called when all ranks' traces of the requested step have arrived. */
  readonly onStep: () => void;
}

/** Traces are requested once in this many of the workers' reporting intervals, which are a second in a small run. */
const REPORTS_PER_TRACE = 3;
/** The wait for a requested step is limited, because its process group may end before that step. */
const MAX_WAIT_MS = 60_000;
/** Readings compare a worker's clock with the coordinator's. This many of them cover two minutes. */
const MAX_CLOCK_READINGS = 64;

export function stepTimelines(dependencies: StepTimelinesDependencies): StepTimelines {
  const { state, nowMs, wantTimeline, isTraced, isWatched, onStep } = dependencies;
  const readings = new Map<number, ClockReading[]>();
  let lastRequest = { step: -1, atMs: -Infinity, generation: 0 };
  let traces = new Map<number, Trace>();
  let lastStep = 0;
  let latest: StepTimelineFacts | null = null;
  const requestTraces = (): void => {
    if (!isWatched()) return;
    const now = nowMs();
    const { generation, members, phase } = state();
    const isPending =
      generation === lastRequest.generation && lastStep < lastRequest.step && now - lastRequest.atMs < MAX_WAIT_MS;
    const isDue = now - lastRequest.atMs >= REPORTS_PER_TRACE * reportIntervalMs(members.length);
    if (phase !== 'running' || !isDue || isPending) return;
    if (generation !== lastRequest.generation) readings.clear();
    // The next step is already running, so only a request for the one after it reaches all ranks in time.
    lastRequest = { step: lastStep + 2, atMs: now, generation };
    traces = new Map();
    if (!isTraced) members.filter(isInGeneration).forEach(({ id }) => wantTimeline(id, lastRequest.step));
  };
  return {
    applied(step) {
      lastStep = step;
      requestTraces();
    },
    receive(rank, trace) {
      // The rank is −1 if the latest generation did not include the sender.
      if (rank < 0) return;
      // A requested trace has all of its worker's clock readings. With `--trace`, each has only the new ones.
      const before = isTraced ? (readings.get(rank) ?? []) : [];
      readings.set(rank, [...before, ...trace.readings].slice(-MAX_CLOCK_READINGS));
      if (trace.step !== lastRequest.step) return;
      traces.set(rank, trace);
      if (traces.size < state().members.filter(isInGeneration).length) return;
      latest = buildTimeline(traces, readings) ?? latest;
      onStep();
    },
    tick: requestTraces,
    get latest() {
      return latest;
    },
  };
}

/** Puts all ranks' traces of one step on the coordinator's clock. Returns null if none can be converted. */
function buildTimeline(
  traces: ReadonlyMap<number, Trace>,
  readings: ReadonlyMap<number, readonly ClockReading[]>,
): StepTimelineFacts | null {
  const step = [...traces.values()][0]?.step ?? 0;
  const rows = [...traces].flatMap(([rank, { spans }]) => {
    const clock = workerClock(readings.get(rank) ?? []);
    if (clock === null) return [];
    const converted = spans.flatMap(({ track, name, beginMs, endMs }): TimelineSpan[] => {
      const kind = kindOf(track, name);
      if (kind === null) return [];
      return [{ kind, name, beginMs: clock.toCoordinatorMs(beginMs), endMs: clock.toCoordinatorMs(endMs) }];
    });
    const uncertaintyMs = Math.max(0, ...spans.map(({ endMs }) => clock.uncertaintyMs(endMs)));
    return [{ rank, uncertaintyMs, spans: converted }];
  });
  const begins = rows.flatMap(({ spans }) => spans.map(({ beginMs }) => beginMs));
  const firstMs = begins.reduce((min, beginMs) => Math.min(min, beginMs), Infinity);
  if (!Number.isFinite(firstMs)) return null;
  const msSinceStart = (ms: number): number => Math.round(1_000 * (ms - firstMs)) / 1_000;
  const shifted = rows
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ rank, uncertaintyMs, spans }) => ({
      rank,
      uncertaintyMs: Math.round(1_000 * uncertaintyMs) / 1_000,
      spans: spans.map((span) => ({ ...span, beginMs: msSinceStart(span.beginMs), endMs: msSinceStart(span.endMs) })),
    }));
  const lengthMs = shifted.reduce((max, { spans }) => Math.max(max, ...spans.map(({ endMs }) => endMs)), 0);
  // Workers count steps from 0, and the dashboard from 1.
  return { step: step + 1, lengthMs, rows: shifted };
}

/**
 * Classifies a span, or returns null if it is not drawn, like the whole step or a wait inside a collective op. A track
 * is one row of a trace: `step` holds the step's phases, and `ports` its collective ops, such as the all-reduce of a
 * gradient bucket. The phase `sums not hidden` is all-reduce time that the backward pass did not overlap.
 */
function kindOf(track: string, name: string): TimelineSpan['kind'] | null {
  if (track === 'ports') return name.startsWith('bucket') ? 'bucket' : 'other';
  return track === 'step' ? (KINDS[name] ?? null) : null;
}

const KINDS: Readonly<Record<string, TimelineSpan['kind']>> = {
  'waiting for data': 'data',
  forward: 'forward',
  backward: 'backward',
  'forward and backward': 'passes',
  'sums not hidden': 'sum',
  apply: 'apply',
};
