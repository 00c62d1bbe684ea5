import { existsSync } from 'node:fs';
import { readTextFile, UsageError } from '@circlet/common';
import { tryParseJson } from './json-file.ts';
import { MAX_EVENTS_BYTES } from './limits.ts';

/** A line of events.jsonl. */
export interface LoggedEvent {
  readonly timeMs: number;
  readonly event: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Reads a run's events.jsonl. A truncated last line, which a killed run may leave, is skipped. @throws UsageError */
export function readEvents(path: string): readonly LoggedEvent[] {
  if (!existsSync(path)) return [];
  const lines = readTextFile('the events of a run', path, MAX_EVENTS_BYTES).split('\n');
  return lines.flatMap((line, index) => {
    if (line.trim() === '') return [];
    const event = eventOf(line);
    if (event !== null) return [event];
    if (index === lines.length - 1) return [];
    throw new UsageError(
      `line ${index + 1} of ${path} is not a valid event. Delete that line to build the report without it.`,
    );
  });
}

function eventOf(line: string): LoggedEvent | null {
  const { time, event, ...fields } = (tryParseJson(line) ?? {}) as Readonly<Record<string, unknown>>;
  const timeMs = typeof time === 'string' ? Date.parse(time) : NaN;
  return typeof event === 'string' && Number.isFinite(timeMs) ? { timeMs, event, fields } : null;
}
