import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { announceCompiling } from '../src/control/heartbeat-status.ts';
import { precompileForResize } from '../src/elastic/precompile.ts';
import { flightRecord } from '../src/telemetry/flight-record.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** For which sizes programs are compiled in twelve steps, two for each size; the coordinator is told before each. */
function compiled(size: number, hasShardedHead = false, signal = new AbortController().signal): number[] {
  const sizes: number[] = [];
  const flight = flightRecord(Date.now);
  const send = vi.fn();
  let heartbeatPhase: string | null = null;
  const sendHeartbeat = (): void => void (heartbeatPhase = flight.override);
  const compileAhead = (numRanks: number): boolean => {
    expect(send).toHaveBeenCalledExactlyOnceWith('whereabouts', expect.objectContaining({ phase: 'compiling' }));
    expect(heartbeatPhase).toBe('compiling');
    const isMissing = sizes.filter((other) => other === numRanks).length < 2;
    if (isMissing) sizes.push(numRanks);
    return isMissing;
  };
  const stepBegan = precompileForResize({ compileAhead }, { size, numMicroBatches: 4, hasShardedHead }, signal, () =>
    announceCompiling({ send, sendHeartbeat }, flight),
  );
  for (let step = 0; step < 12; step++) {
    flight.phase(step, 'gradients');
    send.mockClear();
    stepBegan();
    vi.runAllTimers();
    expect(flight.whereabouts()).toMatchObject({ phase: 'gradients', idleSeconds: 0 });
    expect(send.mock.lastCall?.[1]).not.toMatchObject({ phase: 'compiling' });
    expect(heartbeatPhase).toBeNull();
    // A step is not held up by more than one.
    expect(sizes.length).toBeLessThanOrEqual(Math.max(0, step - 2));
  }
  return sizes;
}

it('compiles for one worker fewer, one more and two fewer, one graph in each step after the third', () => {
  expect(compiled(3)).toEqual([2, 2, 4, 4, 1, 1]);
});

it('keeps the world sizes between 1 and the number of micro-batches', () => {
  expect(compiled(4)).toEqual([3, 3, 2, 2]);
  expect(compiled(2)).toEqual([1, 1, 3, 3]);
});

it('compiles nothing for a fixed world size or an ended generation', () => {
  expect(compiled(3, true)).toEqual([]);
  expect(compiled(3, false, AbortSignal.abort())).toEqual([]);
});

it('tries a world size that cannot be traced only once, and goes on to the next', () => {
  const compileAhead = vi.fn((size: number) => {
    if (size === 3) throw new Error('The implicit shape cannot be a fractional number');
    return false;
  });
  const world = { size: 4, numMicroBatches: 4, hasShardedHead: false };
  const stepBegan = precompileForResize({ compileAhead }, world, new AbortController().signal, () => ({
    [Symbol.dispose]: () => undefined,
  }));
  for (let step = 0; step < 8; step++) {
    stepBegan();
    vi.runAllTimers();
  }
  expect(compileAhead.mock.calls).toEqual([[3], [2]]);
});
