import type { ControlBodies } from '@circlet/protocol';
import { describe, expect, it } from 'vitest';
import { cpuWatch } from '../../src/cluster/health/hang/cpu-watch.ts';
import { phaseDeadlines } from '../../src/cluster/health/hang/deadline.ts';
import { type HangListeners, hangWatch } from '../../src/cluster/health/hang/hang-watch.ts';
import { summaryOf } from '../support/hang.ts';
import { emptyProgress } from '../support/membership-events.ts';

describe('deadlines', () => {
  const afterSteps = (...durations: readonly number[]): number => {
    const deadlines = phaseDeadlines();
    for (const seconds of durations) deadlines.observe([{ phase: 'gradients', seconds }]);
    return deadlines.seconds('gradients');
  };

  it('are 120 s for a new phase, then three times its usual duration, and at least 5 s', () => {
    expect([afterSteps(), afterSteps(0.1), afterSteps(4), afterSteps(2, 2, 4, 3)]).toEqual([120, 5, 12, 9]);
  });

  it('are not lengthened by a first step that compiled, nor by stalls', () => {
    expect(afterSteps(25, 2)).toBe(6);
    expect(afterSteps(25, 2, 60)).toBe(6);
    expect(afterSteps(2, 2, 2, 10, 2, 20, 2, 40, 2, 80)).toBe(6);
  });

  it('follow within five steps when training becomes slower for good', () => {
    const fast = new Array<number>(20).fill(2);
    expect([afterSteps(...fast, 9, 9, 9, 9), afterSteps(...fast, 9, 9, 9, 9, 9)]).toEqual([6, 27]);
  });

  it('grow with the micro-batches per worker, and never shrink with them', () => {
    const deadlines = phaseDeadlines();
    deadlines.regrouped(2);
    deadlines.observe([{ phase: 'gradients', seconds: 4 }]);
    for (const [shards, seconds] of [
      [4, 24],
      [2, 12],
      [4, 24],
      [1, 12],
    ] as const) {
      deadlines.regrouped(shards);
      expect(deadlines.seconds('gradients')).toBe(seconds);
    }
  });

  it("allow a generation's first step as long as earlier first steps, which may compile", () => {
    const deadlines = phaseDeadlines();
    for (const seconds of [20, ...new Array<number>(64).fill(2)]) deadlines.observe([{ phase: 'gradients', seconds }]);
    expect(deadlines.seconds('gradients')).toBe(6);
    deadlines.regrouped(1);
    expect(deadlines.seconds('gradients')).toBe(60);
    deadlines.observe([{ phase: 'gradients', seconds: 3 }]);
    expect(deadlines.seconds('gradients')).toBe(6);
  });
});

describe('hangWatch', () => {
  function watched(outageSeconds = 0) {
    const told: string[] = [];
    const listeners: HangListeners = {
      began: (hang) => told.push(summaryOf(hang)),
      becamePermanent: (hang) => told.push(`in vain: ${summaryOf(hang)}`),
      lasts: (seconds) => told.push(String(seconds)),
      resumed: (seconds) => told.push(`over after ${seconds}`),
      compiles: (rank) => told.push(`${rank} compiles`),
    };
    const cpu = cpuWatch();
    const watch = hangWatch(4, listeners, 5, cpu, () => outageSeconds);
    let cpuSeconds = 0;
    const training = [
      { id: 'a', rank: 0 },
      { id: 'b', rank: 1, activity: '' },
    ];
    let nowMs = 0;
    watch.tick(training, nowMs);
    const second = (
      a: Partial<ControlBodies['whereabouts']> | null,
      b: Partial<ControlBodies['whereabouts']> | null,
      coresOfB?: number,
    ) => {
      nowMs += 1_000;
      if (coresOfB !== undefined) cpu.receive('b', (cpuSeconds += coresOfB), nowMs);
      const whereabouts = { generation: 1, step: 3, phase: 'gradients', idleSeconds: 0, waiting: [] };
      if (a !== null) watch.receive('a', { ...whereabouts, ...a }, nowMs);
      if (b !== null) watch.receive('b', { ...whereabouts, ...b }, nowMs);
      watch.tick(training, nowMs);
      return told.splice(0);
    };
    watch.applied({
      ...emptyProgress,
      seconds: [
        { phase: 'waiting for data', seconds: 0.1 },
        { phase: 'gradients', seconds: 1 },
      ],
    });
    return { second, watch, told, training };
  }

  const stuck = (idleSeconds: number) => ({ phase: 'waiting for data', idleSeconds });

  it('reports a hang once, its duration every second, and its end', () => {
    const { second, watch } = watched();
    expect(second({}, stuck(4.9))).toEqual([]);
    expect(second({}, stuck(5.9))).toEqual(['busy 1 waiting for data, 5.9 s', '5.9']);
    expect(second({}, stuck(6.9))).toEqual(['6.9']);
    watch.applied(emptyProgress);
    expect(second({}, {})).toEqual(['over after 6.9', '0']);
    watch.applied(emptyProgress);
    expect(second({}, {})).toEqual([]);
  });

  it('reports a first run that leaves the CPU idle within two minutes, and ends it after ten times as long', () => {
    const { second } = watched();
    const told = Array.from({ length: 1_600 }, (_, idleSeconds) =>
      second({}, { phase: 'compiling', idleSeconds }, idleSeconds <= 300 ? 0.2 : 0.01),
    );
    expect(told.flatMap((lines, at) => lines.filter((line) => / /.test(line)).map((line) => [at, line]))).toEqual([
      [5, '1 compiles'],
      [402, 'busy 1 idle first run, 102 s'],
      [1_302, 'in vain: busy 1 idle first run, 1002 s'],
    ]);
  });

  it('reports an idle second step within two minutes, however long the first one has compiled', () => {
    const firstReport = (cores: number): number => {
      const { second, watch } = watched();
      watch.applied({ ...emptyProgress, seconds: [{ phase: 'apply', seconds: 200 }] });
      const told = Array.from({ length: 700 }, (_, idleSeconds) => second({}, { phase: 'apply', idleSeconds }, cores));
      return told.findIndex((lines) => lines.length > 0);
    };
    expect([firstReport(0.01), firstReport(1)]).toEqual([102, 600]);
  });

  it('takes a validation for a hang when it leaves the CPU idle, or has computed for 20 minutes without progress', () => {
    const firstReport = (cores: number, isBlocked = false): number => {
      const { second } = watched();
      const status = (idleSeconds: number) =>
        isBlocked && idleSeconds > 0 ? null : { phase: 'validation', idleSeconds };
      const seconds = Array.from({ length: 1_300 }, (_, at) => second({}, status(at), status(at) ? cores : undefined));
      return seconds.findIndex((lines) => lines.length > 0);
    };
    expect([firstReport(0.01), firstReport(1), firstReport(1, true)]).toEqual([120, 1_200, 1_200]);
  });

  it('reports a lost message as permanent after twice the detection time', () => {
    const { second } = watched();
    const wait = {
      name: 'bucket1#2',
      lane: 'bulk',
      sequence: 7,
      phase: 'reduce-scatter',
      chunk: 0,
      kind: 'receive',
    } as const;
    const waits = (peer: number, seconds: number) => ({ idleSeconds: seconds, waiting: [{ ...wait, peer, seconds }] });
    const text = (seconds: number) => `circle 0 1, ${seconds} s, 0>1 1>0`;
    expect(second(waits(1, 6), waits(0, 6))).toEqual([text(6), '6']);
    expect(second(waits(1, 11), waits(0, 11))).toEqual(['11']);
    expect(second(waits(1, 12), waits(0, 12))).toEqual([`in vain: ${text(12)}`, '12']);
    expect(second(waits(1, 13), waits(0, 13))).toEqual(['13']);
    // Another worker than the one before.
    expect(second({}, {})).toEqual(['0']);
    expect(second({}, stuck(6))).toHaveLength(2);
    expect(second({}, stuck(20))).toEqual(['20']);
  });

  it('gives up on a blocking worker after ten times the deadline, and at least five minutes', () => {
    const { second } = watched();
    const { name, lane, kind } = { name: 'labels', lane: 'urgent', kind: 'receive' };
    const waits = (seconds: number) => ({
      idleSeconds: seconds,
      waiting: [{ name, lane, kind, sequence: 7, phase: '', chunk: 0, peer: 1, seconds }],
    });
    const told = (a: number, b: Partial<ControlBodies['whereabouts']>) =>
      second(waits(a), b).filter((text) => text.startsWith('in vain'));
    expect(told(6, stuck(6))).toEqual([]);
    expect(told(299, stuck(299))).toEqual([]);
    expect(told(300, stuck(300))).toEqual(['in vain: busy 1 waiting for data, 300 s, 0>1']);
    expect(told(301, stuck(301))).toEqual([]);
    // A hang that is still there was not ended, so the watch asks again.
    expect(told(600, stuck(600))).toHaveLength(1);
    second({}, {});
    // An evaluation gets an hour.
    expect(told(130, { phase: 'evaluation', idleSeconds: 130 })).toEqual([]);
    expect(told(3_599, { phase: 'evaluation', idleSeconds: 3_599 })).toEqual([]);
    expect(told(3_600, { phase: 'evaluation', idleSeconds: 3_600 })).toHaveLength(1);
  });

  it('gives up when all workers are stuck, although they take turns at being the longest', () => {
    const { second } = watched();
    const told = Array.from({ length: 400 }, (_, idle) =>
      second({ idleSeconds: idle + (idle % 2) / 2 }, { idleSeconds: idle + 0.25 }),
    );
    expect(told.flat().filter((text) => text.includes('busy'))).toEqual([
      'busy 0 gradients, 5.5 s',
      'in vain: busy 1 gradients, 300.25 s',
    ]);
  });

  it('says once that a worker compiles, and takes that for a hang only after 20 minutes', () => {
    const { second } = watched();
    const compiling = (idleSeconds: number) => second({}, { phase: 'compiling', idleSeconds });
    expect([4, 5, 6, 1_199].flatMap(compiling)).toEqual(['1 compiles']);
    expect(compiling(1_200)).toEqual(['busy 1 compiling, 1200 s', '1200']);
    expect(compiling(3_599)).toEqual(['3599']);
    expect(compiling(3_600)).toEqual(['in vain: busy 1 compiling, 3600 s', '3600']);
  });

  const atBarrier = (seconds: number) => ({
    idleSeconds: seconds,
    waiting: [
      { name: 'bucket1#2', lane: 'bulk', kind: 'everybody', sequence: 7, phase: '', chunk: 0, peer: -1, seconds },
    ],
  });
  const firstSecondWith = (text: string, tell: (second: number) => string[]): number =>
    Array.from({ length: 1_300 }, (_, at) => tell(at).join()).findIndex((told) => told.includes(text));

  it('sees no lost message when a slow rank has just reached a barrier', () => {
    expect(watched().second(atBarrier(130), atBarrier(0.2))).toEqual([]);
  });

  it.each([
    ['computes', 0.5, false, 45],
    ['gets no CPU on a busy host', 0.01, true, 45],
    ['idles on an idle host', 0.01, false, 5],
  ])('times the pause of a rank that %s', (_what, cores, isHostBusy, expected) => {
    const { second } = watched();
    expect(firstSecondWith('busy', (at) => second(atBarrier(at), { idleSeconds: at, isHostBusy }, cores))).toBe(
      expected,
    );
  });

  it('repeats no step while the network may still come back', () => {
    const { second } = watched(124);
    expect(firstSecondWith('in vain', (at) => second(atBarrier(at), atBarrier(at)))).toBe(124);
  });

  it('counts the limit of a stuck worker from the end of its wait for the disk', () => {
    const { second, training } = watched();
    const tell = (at: number): string[] => {
      training[1] = { id: 'b', rank: 1, activity: at <= 900 ? 'waiting for the disk' : '' };
      return second(atBarrier(at), stuck(at));
    };
    expect(firstSecondWith('in vain', tell)).toBe(1_200);
  });

  it('reports again when the cause changes', () => {
    const { second } = watched();
    second({}, stuck(6));
    expect(second({ phase: 'apply', idleSeconds: 130, step: 4 }, {})).toEqual(['busy 0 apply, 130 s', '130']);
  });

  it('reports a silent worker after 5 s, and ends the hang when it reports again', () => {
    const { second } = watched();
    second({}, {});
    for (let silence = 1; silence < 5; silence++) expect(second({}, null)).toEqual([]);
    expect(second({}, null)).toEqual(['silent 1 gradients, 5 s', '5']);
    expect(second({}, {})).toEqual(['0']);
  });

  it("waits longer in phases that block the worker's event loop", () => {
    const { second } = watched();
    second({}, { phase: 'evaluation' });
    for (let silence = 1; silence < 120; silence++) expect(second({ waiting: [] }, null)).toEqual([]);
    expect(second({}, null)[0]).toBe('silent 1 evaluation, 120 s');
  });

  it('scales the deadlines when fewer workers have more micro-batches', () => {
    const { watch, told } = watched();
    const alone = [{ id: 'a', rank: 0 }];
    const whereabouts = { generation: 2, step: 3, phase: 'gradients', waiting: [] };
    watch.applied({ ...emptyProgress, seconds: [{ phase: 'gradients', seconds: 4 }] });
    watch.receive('a', { ...whereabouts, idleSeconds: 23 }, 1_000);
    watch.tick(alone, 1_000);
    expect(told).toEqual([]);
    watch.receive('a', { ...whereabouts, idleSeconds: 24 }, 2_000);
    watch.tick(alone, 2_000);
    expect(told).toEqual(['busy 0 gradients, 24 s', '24']);
  });

  it('says that training continues only at the next step, not when the workers are lost', () => {
    const { second, watch, told } = watched();
    second({}, stuck(6));
    watch.tick([{ id: 'a', rank: 0 }], 2_000);
    expect(told).toEqual(['0']);
    expect(watch.latest('b', 2_000)).toMatchObject({ secondsAgo: 1, whereabouts: { phase: 'waiting for data' } });
    watch.tick([], 61_000);
    watch.applied(emptyProgress);
    expect(told).toEqual(['0', 'over after 66']);
  });
});
