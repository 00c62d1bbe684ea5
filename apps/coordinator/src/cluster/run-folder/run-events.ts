import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readTextFile, UsageError } from '@circlet/common';
import { EARLIER_EVENTS_FILE, EVENTS_FILE } from './file-names.ts';
import { tryParseJson } from './json-file.ts';
import { MAX_EVENTS_BYTES } from './limits.ts';
import { readIfPresent } from './status-file.ts';

/** A line of events.jsonl. */
export interface LoggedEvent {
  readonly timeMs: number;
  readonly event: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Reads the events of all of a run's jobs, including those in the folders that it was resumed from. @throws UsageError */
export function readRunEvents(folder: string): readonly LoggedEvent[] {
  return [EARLIER_EVENTS_FILE, EVENTS_FILE].flatMap((name) => readEvents(join(folder, name)));
}

/** Returns the valid lines of `readRunEvents`, for a new folder that continues the run. */
export function runEventsText(folder: string): string {
  const lines = [EARLIER_EVENTS_FILE, EVENTS_FILE].flatMap(
    (name) => readIfPresent(join(folder, name))?.split('\n') ?? [],
  );
  return lines.flatMap((line) => (eventOf(line) === null ? [] : `${line}\n`)).join('');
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

/**
 * Adds the training step to each event. An event without a step gets that of the next event that has one. For example,
 * the event of a lost worker gets the step at which the remaining workers continue.
 *
 * @param step - The current step.
 */
export function withSteps(events: readonly LoggedEvent[], step: number): (LoggedEvent & { readonly step: number })[] {
  let next = step;
  const backwards = events.toReversed().map((logged) => {
    const { event, fields } = logged;
    if (typeof fields['step'] === 'number') next = fields['step'];
    if (event === 'training started' || event === 'training') next = 0;
    return { ...logged, step: next };
  });
  return backwards.toReversed();
}
