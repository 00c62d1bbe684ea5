import type { Port, PortTimes } from '@circlet/tensorflow';
import { describe, expect, it } from 'vitest';
import { exchangeTimes, overlapOf } from '../src/step/step-timings.ts';

function served(lane: Port['lane'], leftMs: number, beginMs: number, endMs: number): PortTimes {
  return { port: { name: 'p', kind: 'allReduce', lane, index: 0, numElements: 1 }, leftMs, beginMs, endMs };
}

describe('overlap', () => {
  it('is null without collective ops', () => {
    expect(overlapOf([])).toBeNull();
    expect(overlapOf([served('urgent', 0, 0, 5)])).toBeNull();
  });

  it('counts an all-reduce as hidden only until the last gradient is ready', () => {
    const times = [served('bulk', 0, 0, 400), served('bulk', 100, 400, 700), served('bulk', 500, 700, 800)];
    expect(overlapOf(times)).toEqual({ backwardEndMs: 500, allReduceSeconds: 0.8, hiddenSeconds: 0.5 });
  });

  it('ignores the urgent stream, which blocks the computation', () => {
    const times = [served('urgent', 0, 0, 1000), served('bulk', 10, 10, 20), served('bulk', 40, 40, 50)];
    expect(overlapOf(times)).toEqual({ backwardEndMs: 40, allReduceSeconds: 0.02, hiddenSeconds: 0.01 });
  });
});

it('reports a collective in bytes and in seconds since the start of the step', () => {
  const { port, ...times } = served('bulk', 1250, 1500, 2000);
  expect(exchangeTimes({ port: { ...port, name: 'bucket3', numElements: 25 }, ...times }, 1000)).toEqual({
    name: 'bucket3',
    kind: 'allReduce',
    lane: 'bulk',
    bytes: 100,
    readySeconds: 0.25,
    endSeconds: 1,
  });
});
