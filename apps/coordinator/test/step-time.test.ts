import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { hostsOf, inputRemedy, networkNote, networkRemedy } from '../src/cluster/health/step-time/remedies.ts';
import { type RankStep, splitStep } from '../src/cluster/health/step-time/split-steps.ts';
import { watchStepTime } from '../src/cluster/health/step-time/watch-step-time.ts';
import { findStraggler } from '../src/cluster/health/stragglers/find-straggler.ts';
import { accumulateTimings, emptyTimings } from '../src/cluster/health/stragglers/rank-timings.ts';
import { describeEvent } from '../src/cluster/output/event-text.ts';
import { OpenStep } from '../src/cluster/health/step-time/open-step.ts';
import { rateMeter, rateNow } from '../src/cluster/output/rate-meter.ts';
import { addStepTimes, listParts, NO_STEP_TIME, secondsOf } from '../src/cluster/run-folder/step-time.ts';
import { emptyProgress } from './support/membership-events.ts';

/** What the ranks measure in a step whose all-reduce takes `network` once all of them have arrived. */
function measured(ranks: readonly (readonly [data: number, compute: number])[], network: number): RankStep[] {
  const end = Math.max(...ranks.map(([data, compute]) => data + compute)) + network;
  return ranks.map(([data, compute]) => ({ data, compute, wait: end - data - compute }));
}

const LOAD = { load: 1, cores: 8, cpuPressure: 0, cpuSteal: 0, edges: [], exchangedBytes: 0 };

function paceOf(lastStep: number, steps: readonly RankStep[]) {
  const sum = (key: 'data' | 'wait' | 'compute') => steps.reduce((all, step) => all + step[key], 0);
  return {
    ...LOAD,
    lastStep,
    steps: steps.length,
    seconds: sum('data') + sum('wait') + sum('compute'),
    dataSeconds: sum('data'),
    computeSeconds: sum('compute'),
    dataByStep: steps.map(({ data }) => data),
    waitByStep: steps.map(({ wait }) => wait),
    compilingSteps: steps.flatMap(({ hasCompiled }, at) => (hasCompiled ? lastStep + 1 - steps.length + at : [])),
    restByStep: steps.map(({ compute }) => compute),
  };
}

describe('the account of a step', () => {
  it.each([
    [
      'a slow link',
      measured(
        [
          [0, 1],
          [0, 1],
        ],
        3,
      ),
      { network: 3 },
    ],
    [
      'slow storage on both',
      measured(
        [
          [3, 1],
          [3, 1],
        ],
        0,
      ),
      { images: 3 },
    ],
    [
      'slow storage on one',
      measured(
        [
          [0, 1],
          [3, 1],
        ],
        0,
      ),
      { images: 3 },
    ],
    [
      'a slow worker of two',
      measured(
        [
          [0, 1],
          [0, 4],
        ],
        0,
      ),
      { slowerWorker: 3 },
    ],
    [
      'a slow worker of three',
      measured(
        [
          [0, 0.5],
          [0, 4],
          [0, 1],
        ],
        0,
      ),
      { slowerWorker: 3 },
    ],
    [
      'a wait for images that a slow worker hides',
      measured(
        [
          [2, 1],
          [0, 4],
        ],
        0,
      ),
      { slowerWorker: 3 },
    ],
    ['one worker, which has no network', [{ data: 3, compute: 1, wait: 0.1 }], { images: 3, computing: 1.1 }],
  ])('gives %s the time that it adds', (_cause, ranks, added) => {
    expect(splitStep(ranks)).toEqual({ ...NO_STEP_TIME, steps: 1, computing: 1, ...added });
  });

  it('adds up to the step, and its percentages to 100', async () => {
    const seconds = fc.integer({ min: 1, max: 999 });
    await fc.assert(
      fc.property(fc.array(fc.tuple(seconds, seconds), { minLength: 2 }), seconds, (ranks, network) => {
        const [first, ...others] = measured(ranks, network) as [RankStep];
        const time = splitStep([first, ...others]);
        expect(secondsOf(time)).toBe(first.data + first.compute + first.wait);
        const parts = listParts(time);
        expect(parts.reduce((sum, { percentage }) => sum + percentage, 0)).toBe(100);
        for (const each of parts)
          expect(Math.abs(each.percentage - (100 * each.seconds) / secondsOf(time))).toBeLessThan(1);
      }),
    );
  });
});

/** Lets two hosts report steps, in messages that cover different steps. */
function watched(numSteps: number, stepAt: (step: number) => RankStep[]) {
  const [notes, warnings]: [string[], string[]] = [[], []];
  const sums = { total: NO_STEP_TIME, passed: NO_STEP_TIME, nowMs: 0, backlog: 0 };
  const shown: unknown[] = [];
  const watch = watchStepTime({
    reporter: { note: (text) => notes.push(text), warn: (text) => warnings.push(text) },
    log: (event, fields = {}) => void shown.push(describeEvent(event, fields)?.text ?? []),
    onSteps: (time) => (sums.total = addStepTimes(sums.total, time)),
    onTimePassed: (time) => (sums.passed = addStepTimes(sums.passed, time)),
    onBacklog: (share) => (sums.backlog = share),
    nowMs: () => sums.nowMs,
    isJoinedByHand: false,
    environment: {},
  });
  const members = ['a', 'b'].map((host, rank) => ({ id: host, host, rank }));
  const unsent: RankStep[][] = [[], []];
  for (let step = 0; step < numSteps; step++) {
    for (const { id, rank } of members) {
      unsent[rank]!.push(stepAt(step)[rank]!);
      if (unsent[rank]!.length < 2 + rank && step < numSteps - 1) continue;
      const report = { ...paceOf(step, unsent[rank]!.splice(0)), interfaces: [`eth0 (10.0.0.${rank + 1})`] };
      watch.pace({ generation: 1, members }, id, report);
    }
  }
  return { notes, warnings, shown: shown.flat(), total: sums.total, recent: watch.recent, watch, members, sums };
}

describe('a run', () => {
  const healthy = measured(
    [
      [0, 1],
      [0, 1],
    ],
    0.1,
  );
  const starved = (rank: number) =>
    measured(
      [
        [rank === 0 ? 3 : 0, 1],
        [rank === 1 ? 3 : 0, 1],
      ],
      0,
    );

  it('names its network and gives its account once, without the step that compiles', () => {
    const { notes, warnings, total } = watched(100, (step) =>
      step === 0
        ? measured(
            [
              [0, 1],
              [0, 90],
            ],
            0,
          )
        : healthy,
    );
    expect(notes).toEqual([
      'The gradients travel through eth0 (10.0.0.1) on a, eth0 (10.0.0.2) on b.',
      'A step takes 1.1 s (mean of the last 11 steps): 91 % computing, 0 % waiting for images, 9 % waiting for the all-reduce, 0 % waiting for a slower worker.',
    ]);
    expect(warnings).toEqual([]);
    expect(total.steps).toBe(99);
  });

  it('blames neither the network nor a worker when its workers wait for images in turn', () => {
    const { warnings, total } = watched(100, (step) => starved(step % 2));
    expect(warnings).toEqual([expect.stringMatching(/75 % of each step waiting for images.*--decoders/)]);
    expect(total).toMatchObject({ network: 0, slowerWorker: 0 });
  });

  it.each([
    [0.65, ['eth0'], [expect.stringMatching(/42 % .* saturated: .* out of node1\. /)]],
    [0.1, ['eth0'], []],
    [0.65, [], []],
  ])('of 32 workers judges a wait of 42%% by a backlog of %d on %j', (backlog, interfaces, expected) => {
    const { watch, warnings, sums } = watched(0, () => []);
    const members = Array.from({ length: 32 }, (_, rank) => ({ id: `${rank}`, host: `node${rank >> 3}`, rank }));
    for (let step = 0; step < 60; step++) {
      const pace = { ...paceOf(step, [{ data: 0, compute: 0.58, wait: 0.42 }]), seconds: 1, interfaces };
      for (const { id, host } of members)
        watch.pace({ generation: 1, members }, id, { ...pace, backlogShare: host === 'node1' ? backlog : 0 });
    }
    expect([warnings, sums.backlog]).toEqual([expected, expect.closeTo(backlog * interfaces.length, 1)]);
  });

  it('warns once of a link that turns slow, and its recent account forgets the fast steps', () => {
    const { warnings, recent } = watched(1_100, (step) =>
      step < 1_000
        ? healthy
        : measured(
            [
              [0, 1],
              [0, 1],
            ],
            1,
          ),
    );
    expect(warnings).toEqual([
      expect.stringMatching(/waiting for the all-reduce.*eth0 \(10.0.0.1\) on a.*--rendezvous=ADDRESS/),
    ]);
    expect(recent!.network / secondsOf(recent!)).toBe(0.5);
    expect(secondsOf(recent!)).toBeGreaterThanOrEqual(60);
  });

  it.each([
    ['a few seconds of short steps', 0.1, 30],
    ['two long steps', 20, 2],
  ])('does not warn of slow images in %s', (_what, seconds, count) => {
    const stepAt = (step: number) =>
      new Array<RankStep>(2).fill({ data: step <= count ? seconds : 0, wait: 0, compute: seconds / 10 });
    const { notes, warnings } = watched(1_000, stepAt);
    expect([notes.length, warnings]).toEqual([2, []]);
  });

  it('counts a time that is no duration as none', () => {
    const step = { data: NaN, wait: -1, compute: 1 };
    expect(watched(3, () => [step, { ...step, data: Infinity }]).total).toEqual({
      ...NO_STEP_TIME,
      steps: 2,
      computing: 2,
    });
  });

  it('does not warn of one stall', () => {
    expect(
      watched(100, (step) =>
        step === 50
          ? measured(
              [
                [60, 1],
                [60, 1],
              ],
              0,
            )
          : healthy,
      ).warnings,
    ).toEqual([]);
  });

  const stalled = (data: number) => new Array<RankStep>(2).fill({ data, wait: 0, compute: 1 });

  it('leaves out a later step in which one rank compiles', () => {
    const compiling = [
      { data: 0, compute: 1, wait: 9 },
      { data: 0, compute: 10, wait: 0, hasCompiled: true },
    ];
    expect(watched(20, (step) => (step === 4 ? compiling : healthy)).total).toMatchObject({
      steps: 18,
      slowerWorker: 0,
    });
  });

  it.each([
    [15, 15, 1],
    [120, 200, 1],
    [5, 200, 0],
  ])('with a stall of %i s after every %i steps warns %i times, and sees no cure', (seconds, period, count) => {
    const { notes, warnings } = watched(2_000, (step) => (step % period === 0 ? stalled(seconds) : healthy));
    expect([notes.length, warnings.length]).toEqual([2, count]);
  });

  it('counts the pause after its last step, but not the time in which it finishes', () => {
    const { watch, members, sums } = watched(10, () => healthy);
    watch.message({ kind: 'progress', body: emptyProgress });
    sums.nowMs = 2_000;
    watch.pace({ generation: 1, members }, 'a', { ...paceOf(9, []), checkpointSeconds: 2 });
    sums.nowMs = 60_000;
    watch.message({ kind: 'heartbeat', body: { step: 9, phase: 'checkpoint', residentBytes: 0, shareDone: 0 } });
    expect([sums.total.checkpoint, sums.passed.checkpoint]).toEqual([2, 2]);
  });

  it('does not count the wait for a take-over as a checkpoint', () => {
    const { watch, members, sums } = watched(0, () => healthy);
    sums.nowMs = 3_000;
    watch.pace({ generation: 1, members }, 'a', { ...paceOf(9, []), checkpointSeconds: 20 });
    watch.pace({ generation: 1, members }, 'a', { ...paceOf(9, []), checkpointSeconds: 1 });
    expect(sums.total.checkpoint).toBe(1);
  });

  it('tells the log and the pages of a wait, of its cure and of its return', () => {
    const { notes, warnings, shown } = watched(300, (step) => (step < 50 || step > 250 ? stalled(3) : healthy));
    expect(notes[2]).toMatch(/now spend only 0 % of each step waiting for images/);
    expect(warnings).toHaveLength(2);
    expect(shown).toEqual([warnings[0], notes[2], warnings[1]]);
  });

  it.each([
    ['evaluation', 'validation', { validationSeconds: 600 }, 0],
    ['checkpoint', 'checkpoint', { checkpointSeconds: 600 }, 0],
    ['waiting for data', 'images', { dataByStep: [600] }, 599],
    ['waiting for data, waiting for the disk', 'images', { dataByStep: [600] }, 599],
    ['evaluation, waiting for the disk', 'validation', { validationSeconds: 600 }, 0],
  ] as const)('counts a long phase "%s" while it lasts, and only once', (phases, part, reported, openSeconds) => {
    const { watch, members, sums } = watched(10, () => healthy);
    watch.message({ kind: 'progress', body: emptyProgress });
    while (sums.nowMs < 599_000) {
      const phase = phases.split(', ').at(sums.nowMs < 5_000 ? 0 : -1)!;
      sums.nowMs += 500;
      watch.message({ kind: 'heartbeat', body: { step: 10, phase, residentBytes: 0, shareDone: 0 } });
    }
    expect([sums.passed[part], watch.recent![part], watch.openSeconds]).toEqual([599, 599, openSeconds]);
    sums.nowMs = 600_000;
    watch.message({ kind: 'progress', body: emptyProgress });
    for (const { id } of members)
      watch.pace({ generation: 1, members }, id, { ...paceOf(10, [healthy[0]!]), ...reported });
    expect([sums.passed[part], watch.recent![part], sums.total[part]]).toEqual([600, 600, 600]);
  });

  it('counts a pause in full, although an abandoned step has had one that no worker reports', () => {
    const { watch, members, sums } = watched(10, () => healthy);
    watch.message({ kind: 'progress', body: emptyProgress });
    while (sums.nowMs < 100_000) {
      sums.nowMs += 500;
      watch.message({ kind: 'heartbeat', body: { step: 10, phase: 'checkpoint', residentBytes: 0, shareDone: 0 } });
    }
    for (const { id } of members)
      watch.pace({ generation: 2, members }, id, { ...paceOf(10, [healthy[0]!]), checkpointSeconds: 30 });
    expect(sums.passed.checkpoint).toBe(130);
  });
});

describe('the straggler', () => {
  const stragglerOf = (
    ...ranks: { data?: number; compute?: number; loading?: number; images?: number; host?: string }[]
  ) => {
    const steps = measured(
      ranks.map(({ data = 0, compute = 1 }) => [data, compute]),
      0,
    );
    return findStraggler(
      ranks.map(({ loading = 0, images = 32, host = 'a' }, rank) =>
        accumulateTimings(emptyTimings(rank, host), {
          ...paceOf(0, [steps[rank]!]),
          loadingSeconds: loading,
          imagesPerStep: images,
        }),
      ),
    );
  };
  const starved = { data: 3, loading: 4, host: 'b' };

  it.each([
    ['keeps up easily', { loading: 0.5 }, 'input'],
    ['is slow too, but clearly faster', { loading: 2.8 }, 'input'],
    ['is nearly as slow', { loading: 3.8 }, undefined],
    ['is as slow for half of the images', { loading: 2, images: 16, compute: 0.5 }, undefined],
  ])(
    "is judged by the loaders' times when a worker waits for images, and the other's loader %s",
    (_how, other, cause) => {
      expect(stragglerOf(other, starved)?.cause).toBe(cause);
    },
  );

  it('is the host if its workers share a slow disk', () => {
    expect(stragglerOf({ loading: 2.8 }, { loading: 2.8 }, starved, starved)?.who).toBe('host b');
  });

  it('is no worker that only has more images', async () => {
    const shares = fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 2 });
    await fc.assert(
      fc.property(shares, fc.nat(5), fc.constantFrom(1, 4 / 3), (counts, overhead, repeated) => {
        const ranks = counts.map((count) => ({
          images: 32 * count,
          compute: overhead + count * (count > 1 ? repeated : 1),
        }));
        expect(stragglerOf(...ranks)).toBeNull();
      }),
    );
  });

  it.each([
    ['more', { images: 64, compute: 4 }],
    ['one more of the', { images: 33, compute: 1.4 }],
    ['fewer', { images: 16, compute: 1.4 }],
  ])('is a slow device that has %s images', (_share, slow) => {
    expect(stragglerOf({}, slow)).toMatchObject({ rank: 1, cause: 'compute' });
  });
});

describe('the remedy for a slow network', () => {
  const hosts = [{ name: 'a', interfaces: ['eth0 (10.0.0.1)', 'ib0 (10.1.0.1)'] }];
  const launched = { isJoinedByHand: false, environment: {} };

  it('has the flag that fits how the workers were started', () => {
    expect(networkRemedy(hosts, launched)).toMatch(/--rendezvous=ADDRESS; a also has ib0 \(10.1.0.1\)/);
    expect(networkRemedy(hosts, { ...launched, isJoinedByHand: true })).toMatch(/join, as --host=ADDRESS/);
    expect(networkRemedy([{ name: 'a', interfaces: [] }], launched)).not.toContain('ADDRESS');
  });

  it.each([
    ['free cores', {}, false, true],
    ['processes that queue', { cpuPressure: 0.6 }, true, false],
    ['a high load', { cpuPressure: -1, load: 12 }, true, false],
    ['one core', { cores: 1 }, true, false],
    ['one core and a full link', { cores: 1, edges: [{ to: 1, share: 0.8 }] }, true, true],
  ])('fits a host with %s', (_what, state, namesCores, offersCard) => {
    const found = hostsOf([{ id: 'a', host: 'a', rank: 0 }], [{ ...paceOf(0, []), ...hosts[0], ...state }]);
    for (const remedy of [networkRemedy(found, launched), inputRemedy(found)])
      expect(remedy.includes('scarce on a')).toBe(namesCores);
    expect(networkRemedy(found, launched).includes('ib0')).toBe(offersCard);
  });

  it("says that NCCL's variable has no effect", () => {
    const environment = { NCCL_SOCKET_IFNAME: 'ib0' };
    expect(networkNote(hosts, { ...launched, environment })).toMatch(/not read NCCL_SOCKET_IFNAME.*--rendezvous/);
  });
});

describe('the speed and the time left', () => {
  const run = { totalSteps: 100_000, stepsPerEpoch: 100, firstStep: 0, worldSize: 1, startedAtMs: 0 };

  function rateAfter(phasesOfSteps: readonly Readonly<Record<string, number>>[]) {
    const rateOf = rateMeter();
    let nowMs = 0;
    const rates = phasesOfSteps.map((phases, step) => {
      const seconds = Object.entries(phases).map(([phase, value]) => ({ phase, seconds: value }));
      nowMs += 1000 * seconds.reduce((sum, each) => sum + each.seconds, 0);
      return rateOf({ ...emptyProgress, step, images: 10, seconds }, run, nowMs);
    });
    return rates.at(-1)!;
  }
  const steps = (count: number, gradients: number) => Array.from({ length: count }, () => ({ gradients }));

  it('follow the last minute, while the mean covers the job', () => {
    const rate = rateAfter([...steps(10_001, 0.1), ...steps(80, 1)]);
    expect(rate.recentImagesPerSecond).toBeCloseTo(10);
    expect(rate.recentSecondsLeft).toBeCloseTo(100_000 - 10_081, 0);
    expect(rate.imagesPerSecond).toBeCloseTo((10 * 10_080) / 1_080);
  });

  it('count a long validation alike just after it and long after it', () => {
    const validated = { gradients: 1, validation: 300 };
    for (const numAfter of [0, 500]) {
      const rate = rateAfter([...steps(1_000 - numAfter, 1), validated, ...steps(numAfter, 1)]);
      expect(rate.recentImagesPerSecond).toBeCloseTo(10 / 1.3);
    }
  });

  it('follow a stall while it lasts', () => {
    const rate = rateAfter(steps(100, 1));
    expect([0.9, 31, 100].map((seconds) => rateNow(rate, 10, seconds).recentImagesPerSecond)).toEqual([10, 5, 0.1]);
    expect(rateNow(rate, 10, 31).recentSecondsLeft).toBe(2 * rate.recentSecondsLeft);
  });

  it('do not take a compilation for a stall', () => {
    const openSeconds = (phase: string): number => {
      const step = new OpenStep(0);
      step.heard(phase, 1_000);
      return step.seconds(30_000);
    };
    expect([openSeconds('gradients'), openSeconds('compiling')]).toEqual([30, 0]);
  });

  it('are known for steps that take longer than that minute', () => {
    for (const count of [1, 3]) {
      const secondsLeft = 200 * (100_000 - count);
      expect(rateAfter(steps(count, 200))).toEqual({
        isMeasured: count > 1,
        imagesPerSecond: 0.05,
        remainingSeconds: secondsLeft,
        recentImagesPerSecond: 0.05,
        recentSecondsLeft: secondsLeft,
      });
    }
  });
});
