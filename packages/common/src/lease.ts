// A lease is a lock that its holder keeps renewing. It gives a run one writer, in a folder and in object storage alike.
// Others watch it for a change, so the hosts' clocks need not agree. The first line of its text names the holder.
import { setTimeout as sleep } from 'node:timers/promises';
import { leaseClockMs } from './clocks.ts';
import { readable } from './readable.ts';

export interface LockRecord {
  readonly text: string;
  /** This changes with each renewal. */
  readonly stamp: string | number;
}

/** Says how to read a lock, and how long to watch it. */
export interface WatchedLock {
  /** Returns null if there is no lock. */
  readonly read: () => LockRecord | null | Promise<LockRecord | null>;
  /** Tells whether the holder of a lock still runs, or returns undefined if only its renewals can show that. */
  readonly isAlive: (text: string) => boolean | undefined;
  readonly pollMs: number;
  /** A lock that stays unchanged for this long belongs to a job that was killed. */
  readonly staleMs: number;
  readonly onWait?: (holder: string) => void;
  readonly signal?: AbortSignal;
}

export interface LockStore extends WatchedLock {
  readonly isOwn: (text: string) => boolean;
  /**
   * Writes this process's lock in place of a stale or missing one. It answers `created` if no other process can have
   * done the same, and `refused` if one has.
   */
  readonly write: (stale: LockRecord | null) => WriteOutcome | Promise<WriteOutcome>;
}

type WriteOutcome = 'created' | 'written' | 'refused';

export function holderOf(text: string | null): string {
  return readable(text?.split(/[\n\0]/, 1).join() ?? '', 300) || 'another job';
}

/** Watches a lock until it is renewed, released or stale. `holder` is null unless a live job has it. */
export async function watchLock(lock: WatchedLock): Promise<{ record: LockRecord | null; holder: string | null }> {
  const first = await lock.read();
  if (first === null) return { record: null, holder: null };
  const isAlive = lock.isAlive(first.text);
  if (isAlive !== undefined) return { record: first, holder: isAlive ? holderOf(first.text) : null };
  lock.onWait?.(holderOf(first.text));
  for (let waitedMs = 0; waitedMs < lock.staleMs; waitedMs += lock.pollMs) {
    await sleep(lock.pollMs, undefined, { signal: lock.signal });
    const record = await lock.read();
    if (record?.stamp === first.stamp) continue;
    return { record, holder: record === null || lock.isAlive(record.text) === false ? null : holderOf(record.text) };
  }
  return { record: first, holder: null };
}

/** Takes the lock of the run in `place`, and returns null. If a live job holds it, it returns the refusal for the user. */
export async function takeLock(store: LockStore, place: string): Promise<string | null> {
  for (;;) {
    const { record, holder } = await watchLock(store);
    if (holder !== null)
      return `The run in ${place} still has a coordinator, ${holder}. Stop that job, or choose another --run-dir.`;
    const outcome = await store.write(record);
    if (outcome === 'created') return null;
    if (outcome === 'refused') continue;
    // Of two jobs that write at once, the later one keeps the lock.
    await sleep(store.pollMs);
    const found = await store.read();
    if (found !== null && store.isOwn(found.text)) return null;
  }
}

/** What the holder of a lock knows about it. A loss is final. */
export class Tenure<Loss extends Error> {
  /** Rejects with the error of the loss. */
  readonly whenLost: Promise<never>;
  lost: Loss | null = null;
  renewedAtMs: number = leaseClockMs();
  readonly #store: Pick<LockStore, 'isOwn' | 'staleMs'>;
  #reject: (error: Loss) => void = () => undefined;

  constructor(store: Pick<LockStore, 'isOwn' | 'staleMs'>) {
    this.#store = store;
    this.whenLost = new Promise((_resolve, reject) => (this.#reject = reject));
    // The rejection must not count as unhandled if nobody awaits it.
    this.whenLost.catch(() => undefined);
  }

  /** A user may remove a lock. But after a long silence, a missing one may mean that another job has come and gone. */
  holds(found: string | null): boolean {
    return found === null ? leaseClockMs() - this.renewedAtMs < this.#store.staleMs : this.#store.isOwn(found);
  }

  lose(error: Loss): Loss {
    this.#reject((this.lost ??= error));
    return this.lost;
  }
}
