import { describe, expect, it, vi } from 'vitest';
import type { CollectiveReport, Wait } from '../src/index.ts';
import { WaitClock } from '../src/wait-clock.ts';
import { type MakeGroups, onAllRanks, transports } from './support/groups.ts';

describe.each(Object.entries(transports))('over %s', (name, make: MakeGroups) => {
  it('reports each collective op and its waits for neighbors', async () => {
    const reports: CollectiveReport[] = [];
    const waits: Wait[] = [];
    const groups = await make(3, {
      onCollective: (report) => reports.push(report),
      onWait: (wait) => waits.push(wait),
    });
    // One listener hears all three ranks; what connecting has said is of no interest.
    reports.length = 0;
    waits.length = 0;
    const beginMs = performance.now();
    await onAllRanks(groups, (group) => group.allReduce(new Float32Array(999), { name: 'bucket0' }));
    expect(reports.map((report) => ({ ...report, beginMs: 0, endMs: 0 }))).toEqual(
      // What each of three must send of 3,996 bytes: 2 · 2/3.
      Array.from({ length: 3 }, () => ({
        name: 'bucket0',
        lane: 'bulk',
        algorithm: name === 'shared memory' ? 'shared-memory' : 'ring',
        bytes: 3996,
        busBytes: 5328,
        beginMs: 0,
        endMs: 0,
      })),
    );
    const [firstBegin, lastEnd] = [
      Math.min(...reports.map((report) => report.beginMs)),
      Math.max(...reports.map((report) => report.endMs)),
    ];
    expect(firstBegin).toBeGreaterThanOrEqual(beginMs);
    expect(lastEnd).toBeLessThanOrEqual(performance.now());
    for (const wait of waits) {
      expect(wait).toMatchObject({ name: 'bucket0', lane: 'bulk' });
      expect(wait.beginMs).toBeGreaterThanOrEqual(firstBegin);
      expect(wait.endMs).toBeGreaterThanOrEqual(wait.beginMs);
      expect(wait.endMs).toBeLessThanOrEqual(lastEnd);
    }
    const kinds = new Set(waits.map(({ kind, peer }) => `${kind} ${peer}`));
    const edges = ['receive 2', 'receive 0', 'receive 1', 'send 1', 'send 2', 'send 0'];
    expect(kinds).toEqual(new Set(name === 'shared memory' ? [...edges, 'everybody null'] : edges));
  });
});

it('counts each moment of waiting once, for the oldest wait', () => {
  const clock = new WaitClock();
  const [first, second] = [clock.begin(0), clock.begin(1)];
  expect(clock.end(clock.begin(2), 3)).toBe(0);
  expect([clock.end(first, 5), clock.end(second, 7), clock.end(clock.begin(10), 11)]).toEqual([5, 2, 1]);
});

it('reports no more waiting than the time that has passed, while both lanes wait for a late rank', async () => {
  const waits: Wait[] = [];
  const groups = await transports.memory(2, { onWait: (wait) => waits.push(wait) });
  waits.length = 0;
  await onAllRanks(groups, async (group) => {
    if (group.rank === 1)
      await expect.poll(() => waits.filter(({ kind }) => kind === 'send').length).toBeGreaterThan(1);
    await Promise.all(
      (['bulk', 'urgent'] as const).map((lane) => group.allReduce(new Float32Array(9), { name: lane, lane })),
    );
  });
  const received = waits.filter(({ kind, peer }) => kind === 'receive' && peer === 1);
  expect(received.length).toBeGreaterThan(1);
  for (const [at, { beginMs }] of received.entries())
    expect(beginMs + 1e-6).toBeGreaterThanOrEqual(received[at - 1]?.endMs ?? 0);
});

it('ends every wait in a group without `onWait`, so that its memory does not grow with its messages', async () => {
  using begin = vi.spyOn(WaitClock.prototype, 'begin');
  using end = vi.spyOn(WaitClock.prototype, 'end');
  await onAllRanks(await transports.memory(2), (group) => group.allReduce(new Float32Array(9), { name: 'bucket0' }));
  expect(begin).toHaveBeenCalled();
  expect(end).toHaveBeenCalledTimes(begin.mock.calls.length);
});
