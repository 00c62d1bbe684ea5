import { setTimeout as sleep } from 'node:timers/promises';

/** An index that takes longer than this to answer counts as unavailable. A Kubernetes probe waits for one second. */
const TIMEOUT_MS = 800;

/**
 * Returns a function that tells whether the index answers. `/health` needs no token, so all callers share one query at a
 * time, and `onFailure` hears of an outage only once.
 */
export function indexHealth(
  query: () => Promise<unknown>,
  onFailure: (error: unknown) => void,
): () => Promise<boolean> {
  let pending: Promise<boolean> | undefined;
  let wasUp = true;
  async function probe(): Promise<boolean> {
    try {
      await query();
      return (wasUp = true);
    } catch (error) {
      if (wasUp) onFailure(error);
      return (wasUp = false);
    }
  }
  return () => {
    pending ??= probe().finally(() => (pending = undefined));
    return Promise.race([pending, sleep(TIMEOUT_MS, false, { ref: false })]);
  };
}
