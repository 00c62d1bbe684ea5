import { timedQueue } from './timed-queue.ts';

/** The clock and the pending events of a discrete-event simulation. */
export interface EventQueue {
  readonly nowSeconds: number;
  /** Schedules a callback at a simulated time. */
  at(atSeconds: number, callback: () => void): void;
  /** Runs the events in order of time until none is left. */
  run(): void;
}

export function eventQueue(): EventQueue {
  const queue = timedQueue<() => void>();
  let nowSeconds = 0;
  return {
    get nowSeconds() {
      return nowSeconds;
    },
    at: queue.add,
    run() {
      for (let next = queue.takeFirst(); next !== undefined; next = queue.takeFirst()) {
        nowSeconds = next.at;
        next.item();
      }
    },
  };
}
