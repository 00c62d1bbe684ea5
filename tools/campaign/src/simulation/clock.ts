import { timedQueue } from '@circlet/prediction';

/**
 * A virtual clock that jumps from one event to the next. Events with equal times run in the order in which they were
 * scheduled.
 */
export interface Clock {
  readonly nowMs: number;
  readonly numEvents: number;
  /** Schedules an action, and returns a function that cancels it. */
  after(delayMs: number, act: () => void): () => void;
  /** Runs the next event, and returns whether there was one. */
  advance(): boolean;
}

export function virtualClock(): Clock {
  const queue = timedQueue<{ act: (() => void) | null }>();
  let nowMs = 0;
  let numEvents = 0;
  return {
    get nowMs() {
      return nowMs;
    },
    get numEvents() {
      return numEvents;
    },
    after(delayMs, act) {
      const event: { act: (() => void) | null } = { act };
      queue.add(nowMs + delayMs, event);
      return () => (event.act = null);
    },
    advance() {
      for (let next = queue.takeFirst(); next !== undefined; next = queue.takeFirst()) {
        if (next.item.act === null) continue;
        nowMs = next.at;
        numEvents++;
        next.item.act();
        return true;
      }
      return false;
    },
  };
}
