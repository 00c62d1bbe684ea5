import { MAX_DENSITIES, type PairDensity } from './messages.ts';

/** Appends a step's similarity histogram. A full list drops every second one, so the rest span the run. */
export function withDensity(frames: readonly PairDensity[], next: PairDensity): readonly PairDensity[] {
  // Frames of later steps are dropped, because they exist only if training restarted from a checkpoint.
  const before = frames.filter(({ step }) => step < next.step);
  const kept = before.length < MAX_DENSITIES ? before : before.filter((_frame, index) => index % 2 === 0);
  return [...kept, next];
}
