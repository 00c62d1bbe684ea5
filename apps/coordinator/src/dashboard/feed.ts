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

/** Tells all readers of the live page what has changed, and keeps what late ones have missed: bounded, however long the run. */
export interface LiveFeed extends Disposable {
  /** Parts of the state have changed. */
  touch(...parts: readonly (keyof LiveState)[]): void;
  step(row: StepRow): void;
  event(event: Omit<RunEvent, 'id'>): void;
  density(density: PairDensity): void;
  /** @param send one message as JSON; the first comes at once and has everything */
  subscribe(send: (json: string) => void): Disposable;
  /** Those that are kept: another list once one has come. */
  readonly densities: readonly PairDensity[];
  readonly numReaders: number;
  /** Tells now what would be told soon. */
  flush(): void;
}

export interface LiveFeedDependencies {
  /** As it is whenever it is read. */
  readonly state: LiveState;
  /** From before; null: there are none. */
  readonly steps: SeriesData<typeof STEP_COLUMNS> | null;
  readonly densities: readonly PairDensity[];
  /** Now. */
  readonly sinceMs: number;
  /** Changes within so long are told together. */
  readonly intervalMs: number;
}

export function liveFeed({ state, sinceMs, intervalMs, ...earlier }: LiveFeedDependencies): LiveFeed {
  const steps = thinnedSeries(STEP_COLUMNS, MAX_STEP_ROWS, earlier.steps);
  let events: readonly RunEvent[] = [];
  let { densities } = earlier;
  let numEvents = 0;
  const readers = new Set<(json: string) => void>();
  const touched = new Set<keyof LiveState>();
  let rows: StepRow[] = [];
  let news: RunEvent[] = [];
  let frames: PairDensity[] = [];
  let timer: NodeJS.Timeout | null = null;
  let told: LongParts = { workers: [], edges: [] };

  const tell = (message: FeedMessage): void => {
    const json = JSON.stringify(message);
    readers.forEach((send) => send(json));
  };
  const changes = (): FeedMessage => {
    const { workers, edges, ...others } = Object.fromEntries(
      [...touched].map((part) => [part, state[part]]),
    ) as Partial<LiveState>;
    const rows = {
      ...(workers === undefined ? {} : { workers: changedRows(told.workers, workers) }),
      ...(edges === undefined ? {} : { edges: changedRows(told.edges, edges) }),
    };
    told = { workers: workers ?? told.workers, edges: edges ?? told.edges };
    return { type: 'changed', state: others, rows };
  };
  const flush = (): void => {
    if (timer !== null) clearTimeout(timer);
    timer = null;
    // The long one first: it arrives in pieces, and what was told before it would be drawn on its own.
    if (touched.size > 0) tell(changes());
    if (rows.length > 0) tell({ type: 'steps', rows });
    if (news.length > 0) tell({ type: 'events', events: news });
    frames.forEach((density) => tell({ type: 'density', density }));
    [rows, news, frames] = [[], [], []];
    touched.clear();
  };
  const soon = (): void => {
    timer ??= setTimeout(flush, intervalMs).unref();
  };
  return {
    touch(...parts) {
      // Without readers nothing is made for them.
      if (readers.size === 0) return;
      parts.forEach((part) => touched.add(part));
      soon();
    },
    step(row) {
      steps.push(row);
      if (readers.size === 0) return;
      rows.push(row);
      soon();
    },
    event(told) {
      const event = { ...told, id: ++numEvents };
      events = keptEvents(events, [event]);
      if (readers.size === 0) return;
      news.push(event);
      soon();
    },
    density(density) {
      densities = withDensity(densities, density);
      if (readers.size === 0) return;
      frames.push(density);
      soon();
    },
    subscribe(send) {
      // What is on its way to the others is in the first message to this one, and what is told next is told to all.
      touched.add('workers').add('edges');
      flush();
      send(
        JSON.stringify({
          type: 'hello',
          sinceMs,
          state: { ...state, ...told },
          steps: shortened(steps.data()),
          events,
          densities,
        } satisfies FeedMessage),
      );
      readers.add(send);
      return { [Symbol.dispose]: () => void readers.delete(send) };
    },
    get densities() {
      return densities;
    },
    get numReaders() {
      return readers.size;
    },
    flush,
    [Symbol.dispose]() {
      if (timer !== null) clearTimeout(timer);
      readers.clear();
    },
  };
}
