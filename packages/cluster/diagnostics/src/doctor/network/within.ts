import { setTimeout as sleep } from 'node:timers/promises';

/** Resolves to the promise's value, or to `otherwise` after `ms` milliseconds. */
export async function within<T, U>(promise: Promise<T>, ms: number, otherwise: U): Promise<T | U> {
  const wait = new AbortController();
  try {
    return await Promise.race([promise, sleep(ms, otherwise, { signal: wait.signal })]);
  } finally {
    wait.abort();
  }
}
