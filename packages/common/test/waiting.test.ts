import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { backOffMs, unlessAborted } from '../src/waiting.ts';

it('doubles the pause between retries up to its limit, however many there are', () => {
  expect([0, 1, 2, 3, 5_000].map((numRetries) => backOffMs(numRetries, 10, 50))).toEqual([10, 20, 40, 50, 50]);
});

describe('unlessAborted', () => {
  const [reason, failure] = [new Error('stopped'), new Error('failed')];

  it('settles like its promise, and leaves no listener on a signal that lasts for a whole run', async () => {
    const { signal } = new AbortController();
    expect(await unlessAborted(Promise.resolve(7), signal)).toBe(7);
    await expect(unlessAborted(Promise.reject(failure), signal)).rejects.toBe(failure);
    await new Promise(setImmediate);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  it('gives up on a promise that never settles', async () => {
    const stop = new AbortController();
    const waiting = unlessAborted(new Promise(() => undefined), stop.signal);
    stop.abort(reason);
    expect(await Promise.race([waiting.catch((error: unknown) => error), new Promise(setImmediate)])).toBe(reason);
    expect(getEventListeners(stop.signal, 'abort')).toEqual([]);
  });

  it('prefers an earlier abort to the outcome of its promise', async () => {
    await expect(unlessAborted(Promise.resolve(7), AbortSignal.abort(reason))).rejects.toBe(reason);
    await expect(unlessAborted(Promise.reject(failure), AbortSignal.abort(reason))).rejects.toBe(reason);
  });
});
