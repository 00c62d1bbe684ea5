import { getEventListeners } from 'node:events';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { backOffMs, forEachIndex, unlessAborted, within } from '../src/waiting.ts';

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

describe('forEachIndex', () => {
  it('runs each index once, and as many at a time as it may', async () => {
    const [started, running] = [[] as number[], new Set<number>()];
    let most = 0;
    await forEachIndex(7, 3, async (index) => {
      started.push(index);
      most = Math.max(most, running.add(index).size);
      await new Promise(setImmediate);
      running.delete(index);
    });
    expect([started, most, running.size]).toEqual([[0, 1, 2, 3, 4, 5, 6], 3, 0]);
  });

  it('starts nothing after a failure, and throws it once the running tasks have ended', async () => {
    const [failure, ended] = [new Error('failed'), [] as number[]];
    const all = forEachIndex(7, 3, async (index) => {
      if (index === 1) throw failure;
      await new Promise(setImmediate);
      ended.push(index);
    });
    await expect(all).rejects.toBe(failure);
    expect(ended).toEqual([0, 2]);
  });
});

it('waits for a promise only so long, and leaves no timer', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  expect([await within(Promise.resolve(7), 100, 'late'), vi.getTimerCount()]).toEqual([7, 0]);
  const waiting = within(new Promise(() => undefined), 100, 'late');
  vi.advanceTimersByTime(100);
  expect(await waiting).toBe('late');
});
