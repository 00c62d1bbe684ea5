import type { RunEvent } from './messages.ts';

/** A page that opens late gets this many recent events. The run's events.jsonl has them all. */
export const MAX_EVENTS = 200;

export function keptEvents(events: readonly RunEvent[], more: readonly RunEvent[]): readonly RunEvent[] {
  return [...events, ...more].slice(-MAX_EVENTS);
}
