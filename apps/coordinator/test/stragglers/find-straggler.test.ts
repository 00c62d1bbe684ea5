import { naming } from '@circlet/testing/matchers';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { findStraggler, STAY_RATIO } from '../../src/cluster/health/stragglers/find-straggler.ts';
import type { HostLoad, RankTimings } from '../../src/cluster/health/stragglers/rank-timings.ts';

interface Own {
  readonly data?: number;
  readonly compute?: number;
  readonly host?: string;
  readonly busy?: Readonly<Record<number, number>>;
  readonly load?: Partial<HostLoad>;
}

/** Ten steps of one second, each rank with its own seconds of a step. */
function paces(...ranks: readonly Own[]): RankTimings[] {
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

describe('findStraggler', () => {
  it('finds none when all ranks are about equally fast', () => {
    expect(findStraggler(paces({}, {}, {}, {}))).toBeNull();
    expect(findStraggler(paces({}, { compute: 0.7 }, {}, {}))).toBeNull();
    expect(findStraggler(paces({ data: 0.3 }, { data: 0.3 }))).toBeNull();
    expect(findStraggler(paces({ compute: 9 }))).toBeNull();
    expect(findStraggler([])).toBeNull();
  });

  it('finds a rank that computes slowly on an idle host', () => {
    expect(findStraggler(paces({}, {}, {}, { compute: 0.84 }))).toEqual({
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
  ])('finds a busy host by its %s', (_, load, text) => {
    expect(findStraggler(paces({}, {}, {}, { compute: 0.84, load }))).toMatchObject({
      rank: 3,
      cause: 'host',
      text: text,
    });
  });

  it('does not blame the host when all are equally busy, or its other ranks keep up', () => {
    const busy = { load: 7.9, cpuPressure: 0.9 };
    const verdict = findStraggler(paces({ load: busy }, { load: busy }, { load: busy, compute: 0.84 }));
    expect(verdict).toMatchObject({ rank: 2, cause: 'compute' });
    const together = findStraggler(paces({ host: 'a', load: busy }, { host: 'a', load: busy, compute: 0.84 }));
    expect(together).toMatchObject({ rank: 1, cause: 'compute', text: naming(7.9) });
    const beside = [
      { host: 'a', load: busy, compute: 0.84 },
      { host: 'a', load: busy },
      { host: 'a', load: busy },
    ];
    expect(findStraggler(paces(...beside, { host: 'b' }))).toMatchObject({ rank: 0, cause: 'compute' });
  });

  it('blames a host when most of its ranks are slow', () => {
    const a = { host: 'a', load: { load: 7.9 } };
    const ranks = [{ ...a, compute: 0.84 }, { ...a, compute: 0.9 }, { ...a, compute: 0.8 }, a];
    expect(findStraggler(paces(...ranks, ...ranks.map(() => ({ host: 'b' }))))).toMatchObject({
      rank: 1,
      cause: 'host',
      who: 'host a',
    });
  });

  it('finds a rank that waits for its data', () => {
    expect(findStraggler(paces({}, {}, { data: 0.31 }, {}))).toMatchObject({
      rank: 2,
      cause: 'input',
      text: naming('rank 2', 'host2', 31, 1),
    });
  });

  it('finds the slower of two ranks', () => {
    expect(findStraggler(paces({ compute: 0.5 }, { compute: 0.7 }))).toMatchObject({ rank: 1, cause: 'compute' });
    expect(findStraggler(paces({ compute: 0.7 }, { compute: 0.5 }))).toMatchObject({ rank: 0, cause: 'compute' });
  });

  it('finds a link that is busy for longer with the same bytes', () => {
    // 0.3 GB around four ranks are 0.45 GB on each edge in a step.
    const verdict = findStraggler(
      paces({ busy: { 1: 0.2 } }, { busy: { 2: 0.8 } }, { busy: { 3: 0.22 } }, { busy: { 0: 0.2 } }),
    );
    expect(verdict).toMatchObject({ rank: 1, who: 'edge 1→2', cause: 'network' });
    expect(verdict?.text).toEqual(naming('host1', 'host2', '0.56 GB/s', '2.3 GB/s'));
  });

  it('blames no link if all ranks divide their bytes unequally among several peers', () => {
    const ranks = [0, 1, 2, 3].map((rank) => ({ busy: { [(rank + 1) % 4]: 0.1, [(rank + 2) % 4]: 0.8 } }));
    expect(findStraggler(paces(...ranks))).toBeNull();
  });

  it('blames no link that is busy only briefly, or when all are equally busy', () => {
    expect(findStraggler(paces({ busy: { 1: 0.05 } }, { busy: { 0: 0.2 } }))).toBeNull();
    expect(findStraggler(paces({ busy: { 1: 0.8 } }, { busy: { 0: 0.9 } }))).toBeNull();
    expect(findStraggler(paces({ busy: { 1: 0.9 } }, {}))).toBeNull();
  });

  it('returns the slowest rank or null for any timings', async () => {
    const own = fc.record({
      data: fc.double({ min: 0, max: 1, noNaN: true }),
      compute: fc.double({ min: 1e-3, max: 10, noNaN: true }),
    });
    await fc.assert(
      fc.property(fc.array(own, { minLength: 2, maxLength: 9 }), (ranks) => {
        const verdict = findStraggler(paces(...ranks));
        if (verdict === null) return;
        const sums = ranks.map(({ data, compute }) => data + compute);
        expect(sums[verdict.rank]).toBe(Math.max(...sums));
        expect(verdict.ratio).toBeGreaterThanOrEqual(STAY_RATIO);
        expect(verdict.text).not.toMatch(/NaN|Infinity/);
      }),
    );
  });
});
