/** Returns the pause before a retry, which doubles from `firstMs` with each earlier retry. */
export function backOffMs(numRetries: number, firstMs: number, maxMs: number): number {
  return Math.min(maxMs, firstMs * 2 ** numRetries);
}

/** Waits for a promise that cannot be cancelled, such as a disk's, but rejects as soon as the signal is aborted. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort, { once: true });
    void promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

/** Runs a task for each index below `count`, several at a time. After a failure it waits for the running ones, then throws. */
export async function forEachIndex(
  count: number,
  concurrency: number,
  task: (index: number) => Promise<void>,
): Promise<void> {
  const failures: unknown[] = [];
  let next = 0;
  const runTasks = async (): Promise<void> => {
    while (failures.length === 0 && next < count) await task(next++).catch((error: unknown) => failures.push(error));
  };
  await Promise.all(Array.from({ length: Math.min(concurrency, count) }, runTasks));
  if (failures.length > 0) throw failures[0];
}

/** Resolves to the promise's value, or to `otherwise` after `ms` milliseconds. */
export async function within<T, U>(promise: Promise<T>, ms: number, otherwise: U): Promise<T | U> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const timeout = new Promise<U>((resolve) => (timer = setTimeout(() => resolve(otherwise), ms)));
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
