import { keptEvents } from '../feed/events.ts';
import { withChanges } from '../feed/changed-rows.ts';
import { withDensity } from '../feed/densities.ts';
import {
  type FeedMessage,
  type LiveState,
  MAX_STEP_ROWS,
  type PairDensity,
  type RunEvent,
  type RunStatus,
  STEP_COLUMNS,
} from '../feed/messages.ts';
import { type ThinnedSeries, thinnedSeries } from '../feed/thinned-series.ts';

/** A part of the page's state that can change, and that panels subscribe to. */
export type Part = keyof LiveState | 'steps' | 'events' | 'densities';

/** The browser's copy of the run's state, which it builds from the coordinator's messages. */
export interface PageState {
  /** The run's status, scores, workers and network links. It is null until the first message, `hello`. */
  readonly live: LiveState | null;
  /** The loss and other values of each step, with neighboring steps merged in a long run. */
  readonly steps: ThinnedSeries<typeof STEP_COLUMNS>;
  readonly events: readonly RunEvent[];
  /** Histograms of positive against negative similarities, from steps across the run. */
  readonly densities: readonly PairDensity[];
  /** Applies a message and returns the parts that have changed. */
  apply(message: FeedMessage): readonly Part[];
}

export function isOver(phase: RunStatus['phase']): boolean {
  return phase === 'complete' || phase === 'stopped' || phase === 'failed';
}

export function pageState(): PageState {
  let live: LiveState | null = null;
  let steps = thinnedSeries(STEP_COLUMNS, MAX_STEP_ROWS);
  let events: readonly RunEvent[] = [];
  let densities: readonly PairDensity[] = [];
  return {
    get live() {
      return live;
    },
    get steps() {
      return steps;
    },
    get events() {
      return events;
    },
    get densities() {
      return densities;
    },
    apply(message) {
      switch (message.type) {
        case 'hello':
          live = message.state;
          steps = thinnedSeries(STEP_COLUMNS, MAX_STEP_ROWS, message.steps);
          events = message.events;
          densities = message.densities;
          return [...(Object.keys(live) as (keyof LiveState)[]), 'steps', 'events', 'densities'];
        case 'changed':
          if (live !== null) {
            const { workers, edges } = message.rows;
            live = {
              ...live,
              ...message.state,
              ...(workers === undefined ? {} : { workers: withChanges(live.workers, workers) }),
              ...(edges === undefined ? {} : { edges: withChanges(live.edges, edges) }),
            };
          }
          return Object.keys({ ...message.state, ...message.rows }) as (keyof LiveState)[];
        case 'steps':
          message.rows.forEach((row) => steps.push(row));
          return ['steps'];
        case 'events':
          events = keptEvents(events, message.events);
          return ['events'];
        case 'density':
          densities = withDensity(densities, message.density);
          return ['densities'];
      }
    },
  };
}
