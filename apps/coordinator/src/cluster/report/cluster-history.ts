import type { ClusterHistory, Fact, HistoryEvent } from '@circlet/report';
import { describeEvent } from '../output/event-text.ts';
import type { LoggedEvent } from '../run-folder/run-events.ts';

/** A report lists only the last events, because readers look for how a run ended. */
const MAX_EVENTS = 200;
/** Every worker may warn of each image that it cannot read, which must not push all other events off the list. */
const MAX_WARNINGS = 50;
const MAX_MARKERS = 100;

/** The labels of the counted events. A count of zero is shown only for those in `ALWAYS_SHOWN`. */
const COUNTED: Readonly<Record<string, string>> = {
  training: 'Jobs',
  'generation formed': 'Generations',
  'worker joined': 'Workers that joined',
  'worker lost': 'Workers lost',
  'worker crashed': 'Workers ended by a signal',
  'worker left': 'Workers that left',
  'checkpoint saved': 'Checkpoints saved',
  'checkpoint failed': 'Checkpoints that failed',
  'checkpoint left out': 'Checkpoints skipped',
  'batch refused': 'Skipped non-finite steps',
  'replicas differed': 'Replica divergences',
  hang: 'Hangs',
  straggler: 'Stragglers',
  'worker refused': 'Workers refused',
  'set aside': 'Quarantines',
  'coordinator took over': 'Coordinator failovers',
  stranger: 'Warnings about unauthorized peers',
};
const ALWAYS_SHOWN = new Set([
  'generation formed',
  'worker joined',
  'worker lost',
  'checkpoint saved',
  'hang',
  'straggler',
]);
/** These events are too frequent to be listed one by one. */
const ONLY_COUNTED = new Set(['checkpoint saved']);
const MARKED_ON_CURVES = new Set([
  'worker lost',
  'worker joined',
  'worker left',
  'generation committed',
  'coordinator took over',
]);

/**
 * Summarizes a run's events for its report: counts, a list, and markers for the training curves.
 *
 * @param startedMs - When the run was started.
 */
export function clusterHistory(
  events: readonly (LoggedEvent & { readonly step: number })[],
  startedMs: number,
): ClusterHistory {
  const warnings = events.filter(({ event, fields }) => event === 'note' && fields['level'] === 'warn');
  const olderWarnings = new Set(warnings.slice(0, -MAX_WARNINGS));
  const kept = events.filter((logged) => !olderWarnings.has(logged));
  const described = kept.flatMap(({ timeMs, event, fields }) => {
    const description = ONLY_COUNTED.has(event) ? null : describeEvent(event, fields);
    if (description === null) return [];
    const { kind, text, reason } = description;
    return [{ seconds: (timeMs - startedMs) / 1000, kind, text, reason } satisfies HistoryEvent];
  });
  const markers = events
    .filter(({ event, step }) => MARKED_ON_CURVES.has(event) && step > 0)
    .map(({ step, event, fields }) => ({ step, text: describeEvent(event, fields)?.text ?? event }));
  return {
    counts: countsOf(events),
    events: described.slice(-MAX_EVENTS),
    numLeftOut: olderWarnings.size + Math.max(0, described.length - MAX_EVENTS),
    markers: markers.slice(-MAX_MARKERS),
  };
}

function countsOf(events: readonly LoggedEvent[]): readonly Fact[] {
  return Object.entries(COUNTED).flatMap(([event, name]) => {
    const count = events.filter((logged) => logged.event === event).length;
    return count > 0 || ALWAYS_SHOWN.has(event) ? [{ name, value: String(count) }] : [];
  });
}
