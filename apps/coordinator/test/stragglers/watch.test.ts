import { naming } from '@circlet/testing/matchers';
import type { Registry } from 'prom-client';
import { describe, expect, it } from 'vitest';
import { observeStragglers } from '../../src/cluster/health/stragglers/observe-stragglers.ts';
import type { TimingReport } from '../../src/cluster/health/stragglers/rank-timings.ts';
import {
  addTimings,
  type Member,
  NO_STRAGGLER,
  type DetectorUpdate,
  type DetectorState,
} from '../../src/cluster/health/stragglers/watch.ts';
import { coordinatorMetrics } from '../../src/cluster/telemetry/metrics.ts';

const members: readonly Member[] = [0, 1, 2].map((rank) => ({ id: `id${rank}`, rank, host: `h${rank}` }));

/** Five steps of a second. */
const pace = (round: number, compute: number, change: Partial<TimingReport> = {}): TimingReport => ({
  steps: 5,
  lastStep: 5 * round + 4,
  seconds: 5,
  dataSeconds: 0,
  computeSeconds: 5 * compute,
  exchangedBytes: 0,
  edges: [],
  load: 1,
  cores: 4,
  cpuPressure: -1,
  cpuSteal: -1,
  ...change,
});

/**
 * Plays rounds in which rank 1 computes for the given times and the others for 0.6 s. Returns each round's
 * announcement.
 */
function said(
  seconds: readonly number[],
  start: DetectorState = NO_STRAGGLER,
): { readonly changes: string[]; readonly state: DetectorState } {
  let state = start;
  const changes = seconds.map((compute, round) => {
    let change: DetectorUpdate['change'] = null;
    for (const { id, rank } of members) {
      ({ state, change } = addTimings(state, members, id, pace(round, rank === 1 ? compute : 0.6)));
    }
    if (change === null) return '';
    return change.kind === 'began' ? `began at ${change.announced.firstStep}` : `ended at ${change.step}`;
  });
  return { changes, state };
}

describe('the straggler detector', () => {
  it('announces a straggler after three rounds, and its recovery after four', () => {
    expect(said([0.6, 0.9, 0.9, 0.9, 0.9, 0.9, 0.6, 0.6, 0.6, 0.6, 0.6]).changes).toEqual([
      '',
      '',
      '',
      'began at 5',
      '',
      '',
      '',
      '',
      '',
      'ended at 49',
      '',
    ]);
  });

  it('ignores a rank that is slow only occasionally', () => {
    expect(said([0.9, 0.9, 0.6, 0.9, 0.9, 0.6, 0.9]).changes.join('')).toBe('');
  });

  it('does not flap at the threshold', () => {
    const atThreshold = Array.from({ length: 30 }, (_, round) => (round < 3 || round % 2 === 0 ? 0.78 : 0.7));
    expect(said(atThreshold).changes.filter((change) => change !== '')).toEqual(['began at 0']);
    // The straggler was never announced, so neither is its end.
    expect(said(new Array<number>(20).fill(0.72)).changes.join('')).toBe('');
  });

  it('keeps a straggler that is fast for fewer than four rounds', () => {
    expect(said([0.9, 0.9, 0.9, 0.6, 0.6, 0.6, 0.9, 0.6, 0.6, 0.6, 0.9]).changes.filter(Boolean)).toEqual([
      'began at 0',
    ]);
  });

  it('names a busy host after three rounds, though another of its ranks is the slowest each time', () => {
    const ranks = [0, 1, 2, 3, 4].map((rank) => ({ id: `id${rank}`, rank, host: rank < 2 ? 'busy' : 'idle' }));
    let state = NO_STRAGGLER;
    const changes = [0, 1, 2, 3, 4, 5, 6].map((round) => {
      let change: DetectorUpdate['change'] = null;
      for (const { id, rank, host } of ranks) {
        const own = host === 'idle' ? pace(round, 0.5) : pace(round, rank === round % 2 ? 0.9 : 0.8, { load: 9 });
        ({ state, change } = addTimings(state, ranks, id, own));
      }
      return change?.kind;
    });
    expect(changes).toEqual([undefined, undefined, 'began', undefined, undefined, undefined, undefined]);
    expect(state.announced?.straggler).toMatchObject({ cause: 'host', who: 'host busy' });
  });

  it('waits until all ranks have reported enough steps', () => {
    const { state } = said([0.9, 0.9]);
    let next = addTimings(state, members, 'id0', pace(2, 0.6));
    next = addTimings(next.state, members, 'id1', pace(2, 0.9));
    expect(next.change).toBeNull();
    next = addTimings(next.state, members, 'id2', pace(2, 0.6, { steps: 1, seconds: 1, computeSeconds: 0.6 }));
    expect(next.change).toBeNull();
    next = addTimings(next.state, members, 'id2', pace(2, 0.6, { steps: 4, seconds: 4, computeSeconds: 2.4 }));
    expect(next.change).toMatchObject({ kind: 'began', announced: { straggler: { rank: 1 } } });
  });

  it('restarts the round when the ranks change, and ignores non-members', () => {
    const heard = addTimings(NO_STRAGGLER, members, 'id0', pace(0, 0.6)).state;
    expect(addTimings(heard, members, 'nobody', pace(0, 9)).state).toBe(heard);
    const swapped = members.map((member) => ({ ...member, rank: 2 - member.rank }));
    expect([...addTimings(heard, swapped, 'id1', pace(0, 0.6)).state.sums.keys()]).toEqual(['id1']);
  });
});

describe('observeStragglers', () => {
  it('warns once, sets the metric while it lasts, and records it for the report', async () => {
    const warnings: string[] = [];
    const notes: string[] = [];
    const events: string[] = [];
    const metrics = coordinatorMetrics();
    const observer = observeStragglers(
      { warn: (text) => warnings.push(text), note: (text) => notes.push(text) },
      metrics,
      (event) => events.push(event),
    );
    const metric = async (): Promise<object[]> =>
      (await (metrics.registry as Registry).getSingleMetric('circlet_straggler')?.get())?.values ?? [];
    const rounds = (from: number, count: number, compute: number): void => {
      for (let round = from; round < from + count; round++) {
        for (const { id, rank } of members) observer.pace(members, id, pace(round, rank === 1 ? compute : 0.6));
      }
    };
    rounds(0, 5, 0.9);
    expect(warnings).toEqual([naming('rank 1', 'h1', 1.5)]);
    expect(await metric()).toEqual([{ labels: { straggler: '1', host: 'h1', cause: 'compute' }, value: 1.5 }]);
    expect(observer.seen).toEqual([
      expect.objectContaining({ rank: 1, cause: 'compute', firstStep: 0, lastStep: null }),
    ]);
    rounds(5, 4, 0.6);
    expect(notes).toEqual([naming('rank 1')]);
    expect(await metric()).toEqual([]);
    expect(observer.seen).toEqual([expect.objectContaining({ rank: 1, firstStep: 0, lastStep: 44 })]);
    expect(events).toEqual(['straggler', 'straggler is over']);
    expect(warnings).toHaveLength(1);
  });
});
