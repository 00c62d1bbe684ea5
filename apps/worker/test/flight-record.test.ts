import type { CollectiveActivity } from '@circlet/collective';
import { describe, expect, it } from 'vitest';
import { flightRecord } from '../src/telemetry/flight-record.ts';

function activity(name: string, changed: Partial<CollectiveActivity> = {}): CollectiveActivity {
  return {
    name,
    lane: 'bulk',
    generation: 1,
    sequence: 4,
    phase: 'reduce-scatter',
    step: 1,
    chunk: 2_048,
    waits: { receive: null, send: null, everybody: null },
    beginMs: 2_000,
    movedMs: 2_000,
    endMs: null,
    hasFailed: false,
    ...changed,
  };
}

describe('the flight record', () => {
  it('is shorter in a large run, but keeps the last phase', () => {
    const flight = flightRecord(() => 0);
    flight.begin(1, 1_024);
    flight.phase(7, 'gradients');
    const names = Array.from({ length: 40 }, (_, bucket) => `bucket ${bucket}`);
    names.forEach((name) => flight.collective(activity(name)));
    expect(flight.entries().entries.map(({ name }) => name)).toEqual(['gradients', ...names.slice(-16)]);
  });

  it('reports the current phase and the pending waits with their durations', () => {
    let nowMs = 1_000;
    const flight = flightRecord(() => nowMs);
    flight.begin(3);
    expect(flight.whereabouts()).toEqual({ generation: 3, step: 0, phase: 'building', idleSeconds: 0, waiting: [] });
    flight.phase(7, 'gradients');
    nowMs = 2_000;
    const bucket = activity('bucket3');
    flight.collective(bucket);
    expect(flight.whereabouts()).toMatchObject({ step: 7, phase: 'gradients', idleSeconds: 0, waiting: [] });
    bucket.waits.receive = { peer: 5, sinceMs: 2_500 };
    bucket.waits.everybody = { peer: null, sinceMs: 3_000 };
    nowMs = 4_000;
    const wait = { name: 'bucket3', lane: 'bulk', sequence: 4, phase: 'reduce-scatter', chunk: 2_048 };
    expect(flight.whereabouts()).toEqual({
      generation: 3,
      step: 7,
      phase: 'gradients',
      idleSeconds: 2,
      waiting: [
        { ...wait, kind: 'receive', peer: 5, seconds: 1.5 },
        { ...wait, kind: 'everybody', peer: -1, seconds: 1 },
      ],
    });
    bucket.waits.receive = bucket.waits.everybody = null;
    [bucket.movedMs, bucket.endMs] = [3_900, 3_950];
    expect(flight.whereabouts()).toMatchObject({ idleSeconds: 0.05, waiting: [] });
    flight.phase(8, 'evaluation');
    nowMs = 200_000;
    flight.markProgress();
    nowMs = 201_000;
    expect(flight.whereabouts()).toMatchObject({ phase: 'evaluation', idleSeconds: 1 });
  });

  it('reports a wait in NCCL, but not while the step compiles, or in a later generation', () => {
    const flight = flightRecord(() => 0);
    const waits = () => flight.whereabouts().waiting.map(({ name }) => name);
    flight.useNccl();
    flight.phase(7, 'gradients');
    const compiling = flight.overridePhase('compiling');
    expect(waits()).toEqual([]);
    compiling[Symbol.dispose]();
    expect(waits()).toEqual(['NCCL']);
    flight.begin(2);
    flight.phase(7, 'gradients');
    expect(waits()).toEqual([]);
  });

  it('reports no waits of a previous generation', () => {
    const flight = flightRecord(() => 4_000);
    flight.begin(1);
    flight.phase(7, 'vote');
    const vote = activity('vote');
    vote.waits.receive = { peer: 1, sinceMs: 3_000 };
    flight.collective(vote);
    flight.begin(2);
    expect(flight.whereabouts()).toMatchObject({ generation: 2, phase: 'building', idleSeconds: 0, waiting: [] });
    expect(flight.entries().entries).toMatchObject([
      { generation: 1, kind: 'phase', name: 'vote' },
      { generation: 1, kind: 'collective', waits: ['receive from 1'] },
    ]);
  });

  it('keeps the last 256 entries, oldest first, including the waits of a failed collective op', () => {
    let nowMs = 0;
    const flight = flightRecord(() => nowMs);
    flight.begin(1);
    for (let step = 0; step < 300; step++) {
      nowMs = 10 * step;
      flight.phase(step, 'apply');
    }
    const failed = activity('vote', { lane: 'urgent', endMs: 2_980, hasFailed: true });
    failed.waits.send = { peer: 0, sinceMs: 2_500 };
    flight.collective(failed);
    const { entries } = flight.entries();
    expect(entries).toHaveLength(256);
    expect(entries[0]).toMatchObject({ kind: 'phase', step: 45, beganAgo: 2.54, endedAgo: 2.53 });
    expect(entries[254]).toMatchObject({ kind: 'phase', step: 299, beganAgo: 0, endedAgo: -1 });
    expect(entries[255]).toEqual({
      generation: 1,
      step: 299,
      kind: 'collective',
      name: 'vote',
      lane: 'urgent',
      sequence: 4,
      phase: 'reduce-scatter',
      chunk: 2_048,
      waits: ['send to 0'],
      beganAgo: 0.99,
      endedAgo: 0.01,
      failed: true,
    });
  });
});
