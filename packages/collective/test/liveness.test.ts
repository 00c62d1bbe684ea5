import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Pull } from 'zeromq';
import { watchLiveness } from '../src/zeromq/liveness.ts';

it.each([
  ['one frame is missing for longer than the timeout', [11], true],
  ['each frame is late, but none by that much', [9, 9, 9], false],
])('tells whether a peer withholds frames if %s', async (_when, secondsPerFrame, isAccused) => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  // Rank 1 reports what it has sent on its first connection.
  const pull = [[JSON.stringify([1, [[0, secondsPerFrame.length]]])]] as unknown as Pull;
  const onWithheld = vi.fn();
  const options = { rank: 0, pull, peers: [], peerTimeoutMs: 10_000, onWithheld };
  using liveness = watchLiveness({ ...options, dial: expect.unreachable, onDisconnect: expect.unreachable });
  await nextTurn();
  for (const seconds of secondsPerFrame) {
    vi.advanceTimersByTime(1000 * seconds);
    liveness.received(1, 0);
  }
  vi.advanceTimersByTime(60_000);
  expect(onWithheld.mock.calls).toEqual(isAccused ? [[1]] : []);
});
