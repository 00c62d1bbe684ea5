import {
  changedRows,
  type FeedMessage,
  keptEvents,
  type LiveState,
  type LongParts,
  MAX_STEP_ROWS,
  type PairDensity,
  type RunEvent,
  type SeriesData,
  shortened,
  STEP_COLUMNS,
  type StepRow,
  thinnedSeries,
  withDensity,
} from '@circlet/dashboard';

/**
 * Streams a run's updates to the open dashboard tabs. It batches changes, and keeps a bounded history, from which a tab
 * that opens later gets a full snapshot.
 */
export interface LiveFeed extends Disposable {
  /** Marks parts of the state as changed, so that the next flush sends them. */
  touch(...parts: readonly (keyof LiveState)[]): void;
  /** Adds one training step to the curves. */
  step(row: StepRow): void;
  /** Adds an entry to the event list. */
  event(event: Omit<RunEvent, 'id'>): void;
  /** Adds a 2D histogram of positive and negative similarities, one frame of the dashboard's animated plot. */
  density(density: PairDensity): void;
  /** Adds a subscriber. `send` gets each message as JSON, starting at once with a full snapshot. */
  subscribe(send: (json: string) => void): Disposable;
  /** The retained histograms. Adding one replaces the array, so callers can detect changes by identity. */
  readonly densities: readonly PairDensity[];
  /** The number of subscribers. */
  readonly numReaders: number;
  /** Sends the pending changes now. */
  flush(): void;
}

export interface LiveFeedDependencies {
  /** The current state. Its properties are getters, which are read at each flush. */
  readonly state: LiveState;
  /** The curves and histograms from before a resume or failover. `steps` is null for a new run. */
  readonly steps: SeriesData<typeof STEP_COLUMNS> | null;
  readonly densities: readonly PairDensity[];
  /** The time at which this feed was created. */
  readonly sinceMs: number;
  /** Changes within this time are sent together. */
  readonly intervalMs: number;
}

export function liveFeed({ state, sinceMs, intervalMs, ...earlier }: LiveFeedDependencies): LiveFeed {
  const steps = thinnedSeries(STEP_COLUMNS, MAX_STEP_ROWS, earlier.steps);
  let events: readonly RunEvent[] = [];
  let { densities } = earlier;
  let numEvents = 0;
  const subscribers = new Set<(json: string) => void>();
  const dirtyParts = new Set<keyof LiveState>();
  let pendingSteps: StepRow[] = [];
  let pendingEvents: RunEvent[] = [];
  let pendingDensities: PairDensity[] = [];
  let timer: NodeJS.Timeout | null = null;
  /** The tables of workers and of their network links as last sent, so that only changed rows follow. */
  let lastSent: LongParts = { workers: [], edges: [] };

  const broadcast = (message: FeedMessage): void => {
    const json = JSON.stringify(message);
    subscribers.forEach((send) => send(json));
  };
  /** Returns the changed parts, and records their tables in `lastSent`. */
  const takeStateDelta = (): FeedMessage => {
    const { workers, edges, ...others } = Object.fromEntries(
      [...dirtyParts].map((part) => [part, state[part]]),
    ) as Partial<LiveState>;
    const changed = {
      ...(workers === undefined ? {} : { workers: changedRows(lastSent.workers, workers) }),
      ...(edges === undefined ? {} : { edges: changedRows(lastSent.edges, edges) }),
    };
    lastSent = { workers: workers ?? lastSent.workers, edges: edges ?? lastSent.edges };
    return { type: 'changed', state: others, rows: changed };
  };
  const flush = (): void => {
    if (timer !== null) clearTimeout(timer);
    timer = null;
    // The large message goes first, so that the small ones arrive right behind it and all are drawn in one frame.
    if (dirtyParts.size > 0) broadcast(takeStateDelta());
    if (pendingSteps.length > 0) broadcast({ type: 'steps', rows: pendingSteps });
    if (pendingEvents.length > 0) broadcast({ type: 'events', events: pendingEvents });
    pendingDensities.forEach((density) => broadcast({ type: 'density', density }));
    [pendingSteps, pendingEvents, pendingDensities] = [[], [], []];
    dirtyParts.clear();
  };
  const scheduleFlush = (): void => {
    timer ??= setTimeout(flush, intervalMs).unref();
  };
  return {
    touch(...parts) {
      // Without subscribers, nothing needs to be queued.
      if (subscribers.size === 0) return;
      parts.forEach((part) => dirtyParts.add(part));
      scheduleFlush();
    },
    step(row) {
      steps.push(row);
      if (subscribers.size === 0) return;
      pendingSteps.push(row);
      scheduleFlush();
    },
    event(fields) {
      const event = { ...fields, id: ++numEvents };
      events = keptEvents(events, [event]);
      if (subscribers.size === 0) return;
      pendingEvents.push(event);
      scheduleFlush();
    },
    density(density) {
      densities = withDensity(densities, density);
      if (subscribers.size === 0) return;
      pendingDensities.push(density);
      scheduleFlush();
    },
    subscribe(send) {
      // Flushing first brings all subscribers to the state of the snapshot, so that later deltas apply to all of them.
      dirtyParts.add('workers').add('edges');
      flush();
      send(
        JSON.stringify({
          type: 'hello',
          sinceMs,
          state: { ...state, ...lastSent },
          // The values are rounded to make the JSON smaller.
          steps: shortened(steps.data()),
          events,
          densities,
        } satisfies FeedMessage),
      );
      subscribers.add(send);
      return { [Symbol.dispose]: () => void subscribers.delete(send) };
    },
    get densities() {
      return densities;
    },
    get numReaders() {
      return subscribers.size;
    },
    flush,
    [Symbol.dispose]() {
      if (timer !== null) clearTimeout(timer);
      subscribers.clear();
    },
  };
}
