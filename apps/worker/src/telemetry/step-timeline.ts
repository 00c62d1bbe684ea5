import type { CollectiveReport, Wait } from '@circlet/collective';
import type { ControlBodies } from '@circlet/protocol';
import type { PendingStep } from '@circlet/training';
import type { ClockReadings } from './clock-readings.ts';

type Trace = ControlBodies['trace'];
type Span = Trace['spans'][number];

/**
 * Records this worker's phases and collective ops as timed spans, and sends them after each step to the coordinator
 * process, which merges the ranks into one profiler trace. Each span is on a track, which is a row of that trace. A
 * lane is an ordered stream of collective ops.
 */
export interface StepTimeline {
  phase(phase: PhaseTimes): void;
  collective(report: Pick<CollectiveReport, 'name' | 'lane' | 'bytes' | 'beginMs' | 'endMs'>): void;
  wait(wait: Wait): void;
  /** Adds an applied step's forward and backward `passes` and its collective ops, and sends all spans. */
  applied(step: number, pending: Pick<PendingStep, 'beginMs' | 'passes' | 'exchanges'>): void;
  /** Sends the remaining spans. The worker calls it before its final message. */
  flush(): void;
}

export interface PhaseTimes {
  readonly phase: string;
  readonly step: number;
  readonly beginMs: number;
  readonly endMs: number;
}

/** Shorter waits are dropped. A shared-memory barrier takes this long when all ranks arrive together. */
const MIN_WAIT_MS = 0.1;
/** A message with this many spans has about 300 kB, a third of the limit of a control message. */
const MAX_SPANS = 4_000;

/** Creates a timeline that passes its spans to `send`, with the clock `readings` that align them across hosts. */
export function stepTimeline(send: (trace: Trace) => void, readings: Pick<ClockReadings, 'take'>): StepTimeline {
  let spans: Span[] = [];
  let phases: PhaseTimes[] = [];
  let step = 0;
  // `overlaps` marks a span that may run at the same time as others on its track.
  const add = (track: string, name: string, beginMs: number, endMs: number, overlaps = false): void => {
    spans.push({ track, name, beginMs, endMs, overlaps });
  };
  const flush = (): void => {
    const all = spans;
    spans = [];
    // One message is sent even without spans, because it carries the clock readings.
    for (let begin = 0; begin < Math.max(1, all.length); begin += MAX_SPANS) {
      send({ step, spans: all.slice(begin, begin + MAX_SPANS), readings: readings.take() });
    }
  };
  return {
    phase(times) {
      add('step', times.phase, times.beginMs, times.endMs);
      phases.push(times);
    },
    collective({ name, lane, beginMs, endMs }) {
      add(`${lane} lane`, name, beginMs, endMs);
    },
    wait({ name, lane, kind, peer, beginMs, endMs }) {
      if (endMs - beginMs < MIN_WAIT_MS) return;
      const edge = { receive: `from rank ${peer}`, send: `to rank ${peer}`, everybody: 'for all ranks' }[kind];
      add(`${lane} lane: waits ${edge}`, name, beginMs, endMs);
    },
    applied(appliedStep, { beginMs, passes, exchanges }) {
      step = appliedStep;
      const stepPhases = phases.filter((times) => times.step === step);
      const [first, last] = [stepPhases.at(0), stepPhases.at(-1)];
      if (first !== undefined && last !== undefined) add('step', `step ${step}`, first.beginMs, last.endMs);
      const toMs = (offsetSeconds: number): number => beginMs + 1_000 * offsetSeconds;
      for (const { name, readySeconds, endSeconds } of exchanges) {
        add('ports', name, toMs(readySeconds), toMs(endSeconds), /* overlaps */ true);
      }
      for (const { name, beginSeconds, endSeconds } of passes) add('step', name, toMs(beginSeconds), toMs(endSeconds));
      const gradients = stepPhases.findLast(({ phase }) => phase === 'gradients');
      const backward = passes.at(-1);
      // The `bulk` lane sums the gradients. This span is the part that outlasts the backward pass.
      if (gradients !== undefined && backward !== undefined && exchanges.some(({ lane }) => lane === 'bulk')) {
        add('step', 'sums not hidden', toMs(backward.endSeconds), gradients.endMs);
      }
      phases = [];
      flush();
    },
    flush,
  };
}
