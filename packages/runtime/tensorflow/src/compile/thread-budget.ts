/**
 * Returns how many threads of Node's pool (libuv) may block in TensorFlow. A quarter stays free for fs, dns, crypto and
 * image decoding. Of the default 4 threads that leaves 3: one runs a graph, and two wait for the tensors that it hands
 * out for all-reduces and all-gathers.
 *
 * @param poolSize - The value of UV_THREADPOOL_SIZE, which libuv reads once.
 */
export function maxBlockedThreads(poolSize: string | undefined): number {
  const threads = Number(poolSize);
  const numThreads = Number.isInteger(threads) && threads > 0 ? Math.min(threads, 1024) : 4;
  return Math.max(1, Math.floor((3 * numThreads) / 4));
}

/** A first-come, first-served semaphore for the pool threads that running graphs block. */
export interface ThreadBudget {
  /**
   * Waits until `count` threads are free, and holds them until the returned function is called. It rejects with the
   * signal's reason if the signal is aborted first.
   */
  take(count: number, signal: AbortSignal): Promise<() => void>;
}

export function threadBudget(total: number): ThreadBudget {
  let free = total;
  const waiting: { readonly count: number; readonly start: () => void }[] = [];
  const startNext = (): void => {
    for (let next = waiting[0]; next !== undefined && next.count <= free; next = waiting[0]) {
      waiting.shift();
      free -= next.count;
      next.start();
    }
  };
  return {
    take(count, signal) {
      const granted = Math.min(count, total);
      return new Promise((resolve, reject) => {
        const cancel = (): void => {
          waiting.splice(waiting.indexOf(request), 1);
          reject(signal.reason as Error);
          startNext();
        };
        const request = {
          count: granted,
          start: () => {
            signal.removeEventListener('abort', cancel);
            let held = true;
            resolve(() => {
              if (held) {
                held = false;
                free += granted;
                startNext();
              }
            });
          },
        };
        if (signal.aborted) {
          reject(signal.reason as Error);
          return;
        }
        signal.addEventListener('abort', cancel, { once: true });
        waiting.push(request);
        startNext();
      });
    },
  };
}
