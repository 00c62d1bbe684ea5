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
