import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { naming } from '../../../../vitest.matchers.ts';
import { judgeStragglers, STAY_RATIO } from '../../src/health/stragglers/judge.ts';
import type { HostLoad, RankPace } from '../../src/health/stragglers/rank-pace.ts';

interface Own {
  readonly data?: number;
  readonly compute?: number;
  readonly host?: string;
  readonly busy?: Readonly<Record<number, number>>;
  readonly load?: Partial<HostLoad>;
}

/** Ten steps of one second, each rank with its own seconds of a step. */
function paces(...ranks: readonly Own[]): RankPace[] {
  return ranks.map(({ data = 0.01, compute = 0.6, host, busy = {}, load = {} }, rank) => ({
    rank,
    host: host ?? `host${rank}`,
    steps: 10,
    lastStep: 99,
    seconds: 10,
    dataSeconds: 10 * data,
    computeSeconds: 10 * compute,
    exchangedBytes: 10 * 0.3e9,
    busySeconds: new Map(Object.entries(busy).map(([to, share]) => [Number(to), 10 * share])),
    load: { load: 4, cores: 4, cpuPressure: 0.1, cpuSteal: 0, ...load },
  }));
}

describe('who holds the others up', () => {
  it('nobody, where all are alike or nearly', () => {
    expect(judgeStragglers(paces({}, {}, {}, {}))).toBeNull();
    expect(judgeStragglers(paces({}, { compute: 0.7 }, {}, {}))).toBeNull();
    expect(judgeStragglers(paces({ data: 0.3 }, { data: 0.3 }))).toBeNull();
    expect(judgeStragglers(paces({ compute: 9 }))).toBeNull();
    expect(judgeStragglers([])).toBeNull();
  });

  it('a rank that computes slowly on a host that has nothing else to do', () => {
    expect(judgeStragglers(paces({}, {}, {}, { compute: 0.84 }))).toEqual({
      rank: 3,
      cause: 'compute',
      who: 'rank 3',
      ratio: 0.85 / 0.61,
      text: naming('rank 3', 'host3', 1.4, '4.0', 4, 10),
    });
  });

  it.each<[string, Partial<HostLoad>, string]>([
    ['load', { load: 7.9, cpuPressure: -1 }, naming(7.9, 4)],
    ['pressure', { cpuPressure: 0.62 }, naming(62)],
    ['steal', { cpuSteal: 0.12 }, naming(10, 12)],
  ])('a rank whose host is busy, by its %s', (_, load, text) => {
    expect(judgeStragglers(paces({}, {}, {}, { compute: 0.84, load }))).toMatchObject({
      rank: 3,
      cause: 'host',
      text: text,
    });
  });

  it('not the host where all hosts are as busy, or where those beside the rank keep up', () => {
    const busy = { load: 7.9, cpuPressure: 0.9 };
    const verdict = judgeStragglers(paces({ load: busy }, { load: busy }, { load: busy, compute: 0.84 }));
    expect(verdict).toMatchObject({ rank: 2, cause: 'compute' });
    const together = judgeStragglers(paces({ host: 'a', load: busy }, { host: 'a', load: busy, compute: 0.84 }));
    expect(together).toMatchObject({ rank: 1, cause: 'compute', text: naming(7.9) });
    const beside = [
      { host: 'a', load: busy, compute: 0.84 },
      { host: 'a', load: busy },
      { host: 'a', load: busy },
    ];
    expect(judgeStragglers(paces(...beside, { host: 'b' }))).toMatchObject({ rank: 0, cause: 'compute' });
  });

  it('a host whose ranks are slow together, though one is spared', () => {
    const a = { host: 'a', load: { load: 7.9 } };
    const ranks = [{ ...a, compute: 0.84 }, { ...a, compute: 0.9 }, { ...a, compute: 0.8 }, a];
    expect(judgeStragglers(paces(...ranks, ...ranks.map(() => ({ host: 'b' }))))).toMatchObject({
      rank: 1,
      cause: 'host',
      who: 'host a',
    });
  });

  it('a rank that waits for its data', () => {
    expect(judgeStragglers(paces({}, {}, { data: 0.31 }, {}))).toMatchObject({
      rank: 2,
      cause: 'input',
      text: naming('rank 2', 'host2', 31, 1),
    });
  });

  it('of two ranks the slower one', () => {
    expect(judgeStragglers(paces({ compute: 0.5 }, { compute: 0.7 }))).toMatchObject({ rank: 1, cause: 'compute' });
    expect(judgeStragglers(paces({ compute: 0.7 }, { compute: 0.5 }))).toMatchObject({ rank: 0, cause: 'compute' });
  });

  it('an edge that is busy for longer with the same bytes', () => {
    // 0.3 GB around four ranks are 0.45 GB on each edge in a step.
    const verdict = judgeStragglers(
      paces({ busy: { 1: 0.2 } }, { busy: { 2: 0.8 } }, { busy: { 3: 0.22 } }, { busy: { 0: 0.2 } }),
    );
    expect(verdict).toMatchObject({ rank: 1, who: 'edge 1→2', cause: 'network' });
    expect(verdict?.text).toEqual(naming('host1', 'host2', '0.56 GB/s', '2.3 GB/s'));
  });

  it('no edge that is busy for a short time only, or where all are', () => {
    expect(judgeStragglers(paces({ busy: { 1: 0.05 } }, { busy: { 0: 0.2 } }))).toBeNull();
    expect(judgeStragglers(paces({ busy: { 1: 0.8 } }, { busy: { 0: 0.9 } }))).toBeNull();
    expect(judgeStragglers(paces({ busy: { 1: 0.9 } }, {}))).toBeNull();
  });

  it('the slowest rank or nobody, whatever they say', () => {
    const own = fc.record({
      data: fc.double({ min: 0, max: 1, noNaN: true }),
      compute: fc.double({ min: 1e-3, max: 10, noNaN: true }),
    });
    fc.assert(
      fc.property(fc.array(own, { minLength: 2, maxLength: 9 }), (ranks) => {
        const verdict = judgeStragglers(paces(...ranks));
        if (verdict === null) return;
        const sums = ranks.map(({ data, compute }) => data + compute);
        expect(sums[verdict.rank]).toBe(Math.max(...sums));
        expect(verdict.ratio).toBeGreaterThanOrEqual(STAY_RATIO);
        expect(verdict.text).not.toMatch(/NaN|Infinity/);
      }),
    );
  });
});
