import { expect, it } from 'vitest';
import { keptEvents, MAX_EVENTS } from '../src/feed/events.ts';

it.each([
  ['failure', 'warning'],
  ['warning', 'info'],
] as const)('keeps one %s through a flood of the kind %s, and the newest of the flood', (rare, frequent) => {
  const events = Array.from({ length: 1_000 }, (_, id) => {
    return { id, kind: id === 3 ? rare : frequent, timeMs: id, text: '', reason: '', advice: '' };
  });
  expect(keptEvents([], events)).toEqual([events[3], ...events.slice(1 - MAX_EVENTS)]);
});
