import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { withSteps } from '../../src/cluster/run-folder/run-events.ts';
import { milestones } from '../../src/cluster/dashboard/milestones.ts';

describe('the milestones of a run', () => {
  it('report a recovery after an abandoned generation, but not after a join', () => {
    const past = milestones();
    const committed = (generation: number) =>
      past.record('generation committed', { generation, workers: generation }, 7)?.text;
    past.record('generation abandoned', { generation: 1, reason: 'rank 1 was killed' }, 5);
    expect(committed(2)).toEqual(naming(/recovered/, 'generation 2', '2 workers'));
    past.record('generation drained', { generation: 2, reason: '1 worker more' }, 6);
    expect(committed(3)).toEqual(naming(/^(?!.*recovered)/, 'generation 3', '3 workers'));
  });

  it('take the step of the next event that has one, and mark no join before the first step', () => {
    const past = milestones();
    const logged = [
      ['worker joined', {}],
      ['training started', { workers: 1 }],
      ['checkpoint saved', { step: 10 }],
      ['worker lost', { rank: 1 }],
      ['generation committed', { generation: 2, workers: 1, step: 12 }],
      ['worker joined', {}],
    ] as const;
    const events = logged.map(([event, fields]) => ({ event, fields, timeMs: 0 }));
    withSteps(events, 20).forEach(({ event, fields, step }) => past.record(event, fields, step));
    expect(past.markers.map(({ kind, step }) => [kind, step])).toEqual([
      ['lost', 12],
      ['changed', 12],
      ['joined', 20],
    ]);
    expect(past.lastCheckpointStep).toBe(10);
  });
});
