import type { Range, RecordOf } from './record.ts';

// The ledger logs which samples a job has trained, and these functions keep that log as ranges of batches. A position
// is a sample's index in the sampler's stream, counted across epochs. A run is one start or resume of the job. A
// generation is one set of workers within a run, like a rendezvous round of torchelastic. When training resumes from an
// older checkpoint, the batches after it are rolled back and must be trained again.

/** Consecutive batches of one generation that were all trained, or all skipped for a NaN or infinity. */
export interface BatchSpan {
  readonly kind: 'trained' | 'refused';
  readonly run: number;
  readonly generation: number;
  readonly positions: Range;
  /** The optimizer steps of these batches. Skipped batches take no step, so their range is empty. */
  readonly steps: Range;
}

/** Merges two spans, or returns null if the second does not continue the first. */
export function mergeSpans(last: BatchSpan, next: BatchSpan): BatchSpan | null {
  const isAdjacent =
    last.kind === next.kind &&
    last.run === next.run &&
    last.generation === next.generation &&
    last.positions[1] === next.positions[0] &&
    last.steps[1] === next.steps[0];
  if (!isAdjacent) return null;
  return { ...last, positions: [last.positions[0], next.positions[1]], steps: [last.steps[0], next.steps[1]] };
}

/** Appends a span, and merges it with the last one if it continues that. */
export function appendSpan(spans: BatchSpan[], next: BatchSpan): void {
  const last = spans.at(-1);
  const merged = last === undefined ? null : mergeSpans(last, next);
  if (merged === null) spans.push(next);
  else spans[spans.length - 1] = merged;
}

/** Removes a range of positions from the spans, and returns the remaining and the removed parts. */
export function withoutPositions(
  spans: readonly BatchSpan[],
  [begin, end]: Range,
): { readonly remaining: BatchSpan[]; readonly removed: BatchSpan[] } {
  const outside = spans.flatMap((span) => [clip(span, 0, begin), clip(span, end, Infinity)]);
  const inside = spans.map((span) => clip(span, begin, end));
  return { remaining: outside.filter((span) => span !== null), removed: inside.filter((span) => span !== null) };
}

/** Returns the record of the steps that are rolled back by resuming at `from`, or null if there are none. */
export function abandonedBy(
  spans: readonly BatchSpan[],
  from: { readonly run: number; readonly generation: number; readonly step: number; readonly position: number },
): RecordOf<'abandoned'> | null {
  const { run, generation, step, position } = from;
  const { removed } = withoutPositions(spans, [position, Infinity]);
  if (removed.length === 0) return null;
  const end = removed.reduce((last, { positions }) => Math.max(last, positions[1]), position);
  const lastStep = removed.reduce((last, { steps }) => Math.max(last, steps[1]), step);
  return { kind: 'abandoned', run, generation, steps: [step, lastStep], positions: [position, end] };
}

/** Returns the part of a span between two positions, or null. All batches of a span have the same size. */
function clip(span: BatchSpan, begin: number, end: number): BatchSpan | null {
  const [first, last] = span.positions;
  const positions: Range = [Math.max(first, begin), Math.min(last, end)];
  if (positions[0] >= positions[1]) return null;
  const stepsPerPosition = (span.steps[1] - span.steps[0]) / (last - first);
  const stepAt = (position: number): number => span.steps[0] + Math.round((position - first) * stepsPerPosition);
  return { ...span, positions, steps: [stepAt(positions[0]), stepAt(positions[1])] };
}
