import { expect, it } from 'vitest';
import { clusterHistory } from '../../src/cluster/report/cluster-history.ts';

it('lists the last events of a long run, counts all, and says how many are omitted', () => {
  const events = Array.from({ length: 450 }, (_, index) => ({
    timeMs: 1000 * index,
    step: index,
    event: 'worker lost',
    fields: { rank: index, workers: 1, reason: `reason ${index}` },
  }));
  const history = clusterHistory(events, 0);
  expect(history.events.at(-1)).toMatchObject({ seconds: 449, reason: 'reason 449' });
  expect(history.events.length + history.numLeftOut).toBe(450);
  expect(history.markers.at(-1)).toMatchObject({ step: 449 });
  expect(history.counts).toContainEqual({ name: 'Workers lost', value: '450' });
});

it('still lists a lost worker after a flood of warnings', () => {
  const lost = { timeMs: 0, step: 1, event: 'worker lost', fields: { rank: 1, workers: 1, reason: 'was killed' } };
  const warnings = Array.from({ length: 640 }, (_, index) => ({
    ...lost,
    event: 'note',
    fields: { level: 'warn', text: `warning ${index}` },
  }));
  const { events, numLeftOut } = clusterHistory([lost, ...warnings], 0);
  expect([events[0]?.reason, events.at(-1)?.text]).toEqual(['was killed', 'warning 639']);
  expect(events.length + numLeftOut).toBe(641);
});
