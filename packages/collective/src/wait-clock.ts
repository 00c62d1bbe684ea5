export interface OpenWait {
  readonly beginMs: number;
}

/**
 * Counts the time of waits that overlap only once, as when several gradient buckets wait for the same late rank. Each
 * moment belongs to the oldest wait that is open then, so the waits never add up to more than the time that has passed.
 */
export class WaitClock {
  /** A Set keeps its order, so the oldest wait is the first. */
  readonly #open = new Set<OpenWait>();
  #countedUntilMs = 0;

  begin(beginMs: number): OpenWait {
    const wait = { beginMs };
    this.#open.add(wait);
    return wait;
  }

  /** Ends a wait, and returns how many of its last milliseconds belong to it. */
  end(wait: OpenWait, endMs: number): number {
    const [oldest = wait] = this.#open;
    this.#open.delete(wait);
    if (oldest !== wait) return 0;
    const ownMs = endMs - Math.max(wait.beginMs, this.#countedUntilMs);
    this.#countedUntilMs = endMs;
    return ownMs;
  }
}
