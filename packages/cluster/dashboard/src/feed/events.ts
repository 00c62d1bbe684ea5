import type { RunEvent } from './messages.ts';

/** A page that opens late gets this many recent events. The run's events.jsonl has them all. */
export const MAX_EVENTS = 200;

/** Drops the oldest events of the most frequent kind, so that a flood of warnings hides no failure. */
export function keptEvents(events: readonly RunEvent[], more: readonly RunEvent[]): readonly RunEvent[] {
  const kept = [...events];
  for (const event of more) {
    if (kept.push(event) <= MAX_EVENTS) continue;
    const counts = { good: 0, info: 0, warning: 0, failure: 0 };
    for (const { kind } of kept) counts[kind]++;
    const most = Math.max(...Object.values(counts));
    const oldest = kept.findIndex(({ kind }) => counts[kind] === most);
    kept.splice(oldest, 1);
  }
  return kept;
}
