import { stripVTControlCharacters } from 'node:util';
import { duration, styleFor } from '@circlet/common';
import { withUnfitWarning } from '@circlet/common/threshold';
import type { WorkerFacts } from '@circlet/dashboard';
import type { ControlBodies } from '@circlet/protocol';
import { describe, expect, it } from 'vitest';
import { replicaText } from '../src/cluster/output/replica-text.ts';
import { formatReport } from '../src/cluster/output/report-text.ts';
import { buildReport, type ReportInputs } from '../src/cluster/output/report.ts';
import { rateMeter } from '../src/cluster/output/rate-meter.ts';
import type { Progress, RunShape } from '../src/cluster/output/reporter.ts';
import { stepRate } from '../src/cluster/output/step-rate.ts';
import { textReporter } from '../src/cluster/output/text-reporter.ts';
import { phaseSummary, workerLines } from '../src/cluster/output/worker-lines.ts';

const run: RunShape = { totalSteps: 100, stepsPerEpoch: 10, firstStep: 0, worldSize: 2, startedAtMs: 0 };

function progressAt(step: number): Progress {
  return {
    step,
    epoch: (step + 1) / 10,
    loss: 12.3456,
    learningRate: 0.1,
    gradientNorm: 1,
    images: 64,
    seconds: [],
    meanPositive: 0,
    meanNegative: 0,
    positiveQuantiles: [],
    negativeQuantiles: [],
    batch: step,
  };
}

function evaluationOf(what: string, recallAt1: number): ControlBodies['evaluation'] {
  const scores = [{ name: 'recallAt1', value: recallAt1, margin: 0 }];
  return { step: 100, what, scores, conventions: [], numImages: 40, numClasses: 10 };
}

function worker(facts: Partial<WorkerFacts>): WorkerFacts {
  const place = { id: 'a', rank: 0, host: 'gpu-01', pid: 100, state: 'training', canDrain: false } as const;
  return { ...place, step: 39, phase: 'gradients', shareDone: 0, memoryBytes: 612e6, device: '', ...facts };
}

const doing = (phase: string): WorkerFacts => worker({ phase });

/** Returns the lines of each drawn frame. */
function drawnOn(text: string): string[][] {
  return text
    .split('\r')
    .slice(1)
    .map((frame) => stripVTControlCharacters(frame).split('\n'));
}

/** Returns a terminal or a pipe that records what is written. */
function streamOf(isTTY: boolean, columns = 120) {
  let text = '';
  return {
    isTTY,
    columns,
    write(chunk: string | Uint8Array) {
      text += String(chunk);
      return true;
    },
    get text() {
      return text;
    },
  };
}

describe('rateMeter', () => {
  it('excludes the first step, which compiles', () => {
    const rateOf = rateMeter();
    expect(rateOf(progressAt(0), run, 10_000).imagesPerSecond).toBeCloseTo(6.4);
    const rate = rateOf(progressAt(10), run, 15_000);
    // Ten steps of 64 images in 5 s; 89 steps are left at 2 a second.
    expect(rate.imagesPerSecond).toBeCloseTo(128);
    expect(rate.remainingSeconds).toBeCloseTo(44.5);
  });

  it('counts from the first step that it receives after a failover', () => {
    const rateOf = rateMeter();
    // Half of the run in 25 s, then ten steps in 2 s.
    expect(rateOf(progressAt(49), run, 25_000).imagesPerSecond).toBeCloseTo(128);
    expect(rateOf(progressAt(59), run, 27_000).imagesPerSecond).toBeCloseTo(320);
  });

  it('knows that the steps after a frozen start take longer', () => {
    const rateOf = rateMeter();
    // The first 20 of 100 steps take 1 s each, and the others 4 s.
    const endOf = (step: number) => step + 1 + 3 * Math.max(0, step - 19);
    for (let step = 0; step < 30; step++) {
      const frozen = step < 20 ? { frozenStepsLeft: 19 - step, frozenSaving: 0.75 } : {};
      const rate = rateOf({ ...progressAt(step), seconds: [], ...frozen }, run, 1000 * endOf(step));
      expect(rate.recentSecondsLeft).toBeCloseTo(endOf(99) - endOf(step));
      expect(rate.remainingSeconds).toBeCloseTo(endOf(99) - endOf(step));
      expect(rate.recentImagesPerSecond).toBeCloseTo(step < 20 ? 64 : 16);
    }
  });

  const taking = (step: number, gradients: number, checkpoint = 0): Progress => ({
    ...progressAt(step),
    seconds: [
      { phase: 'gradients', seconds: gradients },
      { phase: 'checkpoint', seconds: checkpoint },
    ],
  });
  const steady = { isMeasured: true, imagesPerSecond: 128, recentImagesPerSecond: 128 };

  it('leaves out every step that compiles, and knows no speed before another', () => {
    const rateOf = rateMeter();
    const compiling = (step: number): Progress => ({ ...taking(step, 100), isWarmUp: true });
    expect(rateOf(compiling(0), run, 100_000).isMeasured).toBe(false);
    expect(rateOf(compiling(1), run, 200_000).isMeasured).toBe(false);
    expect(rateOf(taking(2, 0.5), run, 200_500)).toMatchObject(steady);
    expect(rateOf(compiling(3), run, 300_500)).toMatchObject({ ...steady, recentSecondsLeft: 48 });
    expect(rateOf(taking(4, 0.5), run, 301_000)).toMatchObject({ ...steady, remainingSeconds: 47.5 });
    expect(stepRate(compiling(3))).toBeNaN();
  });

  it('is not misled by the outage before a take-over, or by the reports that then arrive together', () => {
    const rateOf = rateMeter();
    for (const progress of [taking(50, 0.5), taking(51, 0.5), taking(52, 0.5, 300)])
      expect(rateOf(progress, run, 400_000)).toMatchObject(steady);
  });

  it('counts from where a resumed run began', () => {
    const rateOf = rateMeter();
    const resumed = { ...run, firstStep: 50 };
    rateOf(progressAt(50), resumed, 1_000);
    expect(rateOf(progressAt(54), resumed, 3_000).imagesPerSecond).toBeCloseTo(128);
  });
});

describe('duration', () => {
  it.each([
    [0.4, '0 s'],
    [59.6, '1 min 0 s'],
    [75, '1 min 15 s'],
    [3_725, '1 h 2 min'],
  ])('%s s is %s', (seconds, text) => {
    expect(duration(seconds)).toBe(text);
  });
});

describe('textReporter', () => {
  const plain = styleFor({ isTTY: false }, {});

  it('prints plain lines at intervals without a terminal, and always the last step', () => {
    const stream = streamOf(false);
    let now = 0;
    const reporter = textReporter({ stream, style: plain, quiet: false, nowMs: () => now, plainIntervalMs: 5_000 });
    for (let step = 0; step < 100; step++, now += 100) reporter.progress(progressAt(step), run);
    const lines = stream.text.trimEnd().split('\n');
    expect(lines.map((line) => /step (\d+)/.exec(line)?.[1])).toEqual(['1', '51', '100']);
    // The first step includes the compilation, so it tells nothing of the speed.
    expect(lines[0]).toBe('epoch 0.1/10  step 1/100  loss 12.346  2 workers');
    expect(lines[1]).toBe('epoch 5.1/10  step 51/100  loss 12.346  640 images/s  5 s left  2 workers');
    expect(stream.text).not.toContain('\x1b');
  });

  it("prints the workers' phase without a terminal while the first step is delayed", () => {
    const stream = streamOf(false);
    let now = 0;
    const reporter = textReporter({ stream, style: plain, quiet: false, nowMs: () => now });
    for (; now < 40_000; now += 1_000) reporter.workers([doing('opening the data'), doing('building')]);
    reporter.progress(progressAt(0), run);
    for (; now < 80_000; now += 1_000) reporter.workers([doing('gradients')]);
    const lines = stream.text.trimEnd().split('\n');
    expect(lines).toHaveLength(3);
    expect(lines[1]).toBe('Getting ready: 1 worker opening the data, 1 worker building the model');
  });

  it.each([false, true])("shows an evaluation's progress, in a narrow terminal or a log (%s)", (isTTY) => {
    const stream = streamOf(isTTY, 60);
    let now = 0;
    const reporter = textReporter({ stream, style: plain, quiet: false, nowMs: () => now });
    reporter.progress(progressAt(99), run);
    for (; now < 40_000; now += 1_000) reporter.workers([worker({ phase: 'evaluation', shareDone: now / 50_000 })]);
    expect(stream.text).toMatch(/evaluating .* 30 %[^]*evaluating .* 60 %/);
  });

  it('shows the last step, although the latest heartbeat is from an earlier evaluation', () => {
    const stream = streamOf(true);
    const reporter = textReporter({ stream, style: plain, quiet: false, nowMs: () => 0 });
    reporter.workers([doing('evaluation')]);
    reporter.progress(progressAt(99), run);
    expect(stream.text).toContain('step 100/100');
  });

  it('redraws one progress line in a terminal, and clears it for other output', () => {
    const stream = streamOf(true);
    let now = 0;
    const reporter = textReporter({ stream, style: plain, quiet: false, nowMs: () => (now += 1_000) });
    reporter.workers([doing('building')]);
    reporter.progress(progressAt(49), run);
    reporter.workers([doing('gradients')]);
    reporter.note('hello');
    const [building, before, after, note] = drawnOn(stream.text);
    expect(building).toEqual(['1 worker building the model']);
    expect(before?.[0]).toMatch(
      /^█{10}░{10} {2}epoch 5\.0\/10 {2}step 50\/100 {2}loss 12\.346 .* left {2}1 worker building the model$/,
    );
    expect(after).toEqual([before?.[0]?.replace('building the model', 'computing gradients')]);
    expect(note).toEqual(['hello', '']);
  });

  it('shows a line for each worker, without repeating their phases in the progress line', () => {
    const stream = streamOf(true);
    let now = 0;
    const reporter = textReporter({ stream, style: plain, quiet: false, nowMs: () => (now += 1_000) });
    reporter.workers([worker({}), worker({ rank: 1, phase: 'apply' })]);
    reporter.progress(progressAt(49), run);
    const [before, after] = drawnOn(stream.text);
    expect(before?.[0]).toBe('1 worker computing gradients, 1 worker updating the weights');
    expect(after).toHaveLength(3);
    expect(after?.[0]).toMatch(/ left$/);
    expect(after?.[2]).toBe('  rank 1  gpu-01  updating the weights  step 39  612 MB');
  });

  it('throttles redraws, and always draws the last step', () => {
    const stream = streamOf(true);
    let now = 0;
    const reporter = textReporter({ stream, style: plain, quiet: false, nowMs: () => (now += 10) });
    for (let step = 0; step < 100; step++) {
      reporter.progress(progressAt(step), run);
      reporter.workers([doing('gradients'), doing('apply')].slice(step % 2));
    }
    const drawn = drawnOn(stream.text).length;
    // 300 looks at the clock are 3 s.
    expect(drawn).toBeLessThanOrEqual(31);
    expect(stream.text).toContain('step 100/100');
  });

  it('draws nothing after the final report', () => {
    const stream = streamOf(true);
    let now = 0;
    const reporter = textReporter({ stream, style: plain, quiet: false, nowMs: () => (now += 1_000) });
    reporter.progress(progressAt(99), run);
    reporter[Symbol.dispose]();
    const { text } = stream;
    expect(text).toMatch(/\r\x1b\[J$/);
    reporter.workers([doing('finished')]);
    expect(stream.text).toBe(text);
  });

  it('fits the progress line to any terminal width', () => {
    for (let columns = 1; columns <= 130; columns++) {
      const stream = streamOf(true, columns);
      const reporter = textReporter({ stream, style: plain, quiet: false, nowMs: () => 0 });
      reporter.progress(progressAt(99), run);
      const text = drawnOn(stream.text)[0]?.[0] ?? '';
      expect(text.length, `${columns} columns`).toBeLessThan(columns);
      if (columns >= 25) expect(text, `${columns} columns`).toMatch(/step 100\/100 .*0 s left/);
    }
  });

  it.each([true, false])('prints warnings and the report only when quiet (terminal: %s)', (isTTY) => {
    const stream = streamOf(isTTY);
    const reporter = textReporter({ stream, style: plain, quiet: true, nowMs: () => 0 });
    reporter.note('a');
    reporter.event('b');
    reporter.workers([doing('gradients')]);
    reporter.progress(progressAt(99), run);
    reporter.evaluation(evaluationOf('unseen', 0.5));
    reporter.warn('careful');
    expect(stream.text).toBe('warning: careful\n');
  });
});

describe('styleFor', () => {
  it.each([
    [true, {}, true],
    [true, { NO_COLOR: '1' }, false],
    [true, { NO_COLOR: '' }, true],
    [true, { TERM: 'dumb' }, false],
    [false, {}, false],
  ])('terminal %s with %o colours: %s', (isTTY, environment, isColoured) => {
    expect(styleFor({ isTTY }, environment).bold('x') !== 'x').toBe(isColoured);
  });
});

describe('the lines of workers', () => {
  const room = { rows: 24, width: 80 };
  const two = [worker({}), worker({ rank: 1, host: 'gpu-02', phase: 'waiting for data', memoryBytes: 1.2e9 })];

  it('form a table below the progress line', () => {
    expect(workerLines(two, room)).toEqual([
      '  rank 0  gpu-01  computing gradients  step 39  612 MB',
      '  rank 1  gpu-02  waiting for data     step 39  1.2 GB',
    ]);
  });

  it('show a worker that is starting and one that is lost', () => {
    const building = worker({ rank: -1, phase: 'building programs', step: 0, memoryBytes: 0, state: 'joining' });
    expect(workerLines([building, worker({ rank: 1, state: 'lost' })], room)).toEqual([
      '  no rank  gpu-01  building programs',
      '  rank 1   gpu-01  lost               step 39  612 MB',
    ]);
  });

  it('show how much of a long phase is done', () => {
    const evaluating = [0.25, 1].map((shareDone, rank) => worker({ rank, phase: 'evaluation', shareDone }));
    expect(workerLines(evaluating, room)).toEqual([
      '  rank 0  gpu-01  evaluating  ███░░░░░░░ 25 %   step 39  612 MB',
      '  rank 1  gpu-01  evaluating  ██████████ 100 %  step 39  612 MB',
    ]);
    expect(phaseSummary(evaluating.slice(0, 1))).toBe('1 worker evaluating  ███░░░░░░░ 25 %');
    expect(phaseSummary(evaluating)).toBe('2 workers evaluating  ███░░░░░░░ 25 %');
  });

  it('are limited to eight, with lost workers first', () => {
    const many = Array.from({ length: 256 }, (_, rank) => worker({ rank, state: rank === 200 ? 'lost' : 'training' }));
    const lines = workerLines(many, room);
    expect(lines).toHaveLength(8);
    expect(lines[0]).toMatch(/^ {2}rank 200 {2}gpu-01 {2}lost /);
    expect(lines[7]).toBe('  and 249 more: 249 workers computing gradients');
  });

  it('are omitted in a small terminal and for a single worker', () => {
    expect(workerLines(two, { rows: 11, width: 80 })).toEqual([]);
    expect(workerLines(two.slice(1), room)).toEqual([]);
  });

  it("are cut to the terminal's width, and shorten long host names", () => {
    const lines = workerLines([worker({ host: 'h'.repeat(200) }), worker({})], { rows: 24, width: 20 });
    expect(lines.map(({ length }) => length)).toEqual([20, 20]);
    expect(workerLines([worker({ host: 'h'.repeat(200) }), worker({})], room)[0]).toContain(`${'h'.repeat(23)}…  `);
  });

  it('are summarized by phase, the most common first', () => {
    expect(phaseSummary([doing('apply'), doing('gradients'), doing('gradients')])).toBe(
      '2 workers computing gradients, 1 worker updating the weights',
    );
  });
});

describe('replicaText', () => {
  const difference = {
    step: 70,
    slices: [3],
    numSlices: 64,
    tensors: ['fc.weight', 'head.weight'],
    evidence: 'runs/1/e.json',
  };

  it.each([
    [
      { outcome: 'healed', ranks: [2] },
      "before step 70, the weights of rank 2 diverged from the majority in 1 of 64 slices (fc.weight, head.weight). They were replaced with the majority's. The hashes are in runs/1/e.json",
    ],
    [
      { outcome: 'set aside', ranks: [1, 2] },
      'before step 70, the weights of ranks 1, 2 diverged from the majority again in 1 of 64 slices (fc.weight, head.weight). The worker is quarantined. The hashes are in runs/1/e.json',
    ],
    [
      { outcome: 'undecided', ranks: [] },
      "before step 70, the workers' weights diverged in 1 of 64 slices (fc.weight, head.weight). No majority agrees, so no replica can be trusted. The hashes are in runs/1/e.json",
    ],
  ])('describes the outcome %o', (what, expected) => {
    expect(replicaText({ ...difference, ...what })).toBe(expected);
  });
});

describe('buildReport', () => {
  const facts: ReportInputs = {
    recipe: { name: 'test', precision: 'fp32', batch: { global: 64 } },
    numWorkers: 2,
    threads: 1,
    finished: { step: 100, modelPath: 'runs/1/model.safetensors', trainSeconds: 50, complete: true, skippedImages: [] },
    agreed: {
      planHash: '',
      dataFingerprint: '',
      engine: 'TensorFlow',
      metricsAddress: '',
      stepsPerEpoch: 10,
      totalSteps: 100,
      firstStep: 50,
      numClasses: 5,
      numImages: 20,
      numParameters: 3,
      notes: [],
      firstBatch: 50,
      generation: 1,
    },
    lastLoss: 1.5,
    unseen: evaluationOf('unseen', 0.75),
    rawPixels: evaluationOf('raw-pixels', 0.25),
    replicaDifferences: [],
    stragglers: [],
    checkpoints: { saved: 3, leftOut: 0, failed: [] },
    refusedBatches: 0,
    versions: { circlet: '1', node: 'v20' },
  };

  it('reports failed checkpoints and skipped batches', () => {
    const calm = formatReport(buildReport(facts), 'runs/1', styleFor({}, {}));
    expect(calm).not.toMatch(/checkpoint|refused/);
    const failed = [5, 10].map((step) => ({ step, reason: 'the disk is full' }));
    const report = buildReport({ ...facts, checkpoints: { ...facts.checkpoints, failed }, refusedBatches: 1 });
    const text = formatReport(report, 'runs/1', styleFor({}, {}));
    expect(text).toContain('2 checkpoints could not be written, the last at step 10: the disk is full');
    expect(text).toContain('1 step was skipped because the loss or gradient was not finite; refused.jsonl lists');
  });

  it.each([
    [true, 101, true],
    [true, 100, false],
    [false, 101, false],
  ])(
    'with complete: %s after 100 of %i steps, says that the run stopped early: %s',
    (complete, totalSteps, isEarly) => {
      const finished = { ...facts.finished, step: 100, complete };
      const report = buildReport({ ...facts, finished, agreed: { ...facts.agreed, totalSteps } });
      expect(formatReport(report, 'runs/1', styleFor({}, {})).includes('validation.earlyStop')).toBe(isEarly);
    },
  );

  it.each([
    [20, 'with 2 workers, '],
    [11, 'with 1.1 workers on average, '],
  ])('counts the workers that have trained for %i seconds in all', (workerSeconds, text) => {
    const report = buildReport({ ...facts, numWorkers: 2, wholeRun: { trainSeconds: 10, workerSeconds, images: 1 } });
    expect(formatReport(report, 'runs/1', styleFor({}, {}))).toContain(text);
  });

  it.each([
    [40, true],
    [100, false],
  ])('after %i of 100 steps, blames the length and not the labels: %s', (step, isCut) => {
    const rates = { value: 0.5, falseAcceptRate: 0.4, falseRejectRate: 0.4, samePairs: 9, differentPairs: 9 };
    const report = buildReport({
      ...facts,
      recipe: { ...facts.recipe, epochs: 10 },
      finished: { ...facts.finished, step, complete: true },
      agreed: { ...facts.agreed, totalSteps: step, stepsPerEpoch: 10 },
      threshold: withUnfitWarning({ ...rates, crossValidated: false, method: '', stricter: [], warnings: [] }),
    });
    const text = formatReport(report, 'runs/1', styleFor({}, {}));
    expect([/Only 40 of .* 100 steps/.test(text), text.includes('wrong labels')]).toEqual([isCut, !isCut]);
  });

  it('counts the images of this run alone when it was resumed', () => {
    const report = buildReport(facts);
    expect(report.imagesPerSecond).toBe(64);
    expect(report.epochs).toBe(10);
    expect(report.scores).toEqual({ recallAt1: 0.75 });
    expect(report.rawPixels).toEqual({ recallAt1: 0.25 });
  });

  it("has re-identification's figures and the CMC curve", () => {
    const values = { recallAt1: 0.5, recallAt5: 0.6, recallAt8: 0.65, recallAt10: 0.7, map: 0.4, minp: 0.3 };
    const scores = Object.entries(values).map(([name, value]) => ({ name, value, margin: 0.1 }));
    const report = buildReport({ ...facts, unseen: { ...evaluationOf('unseen', 0), scores, cmc: [0.5, 1] } });
    expect(report.cmc?.scores).toEqual([0.5, 1]);
    expect(formatReport(report, 'runs/1', styleFor({}, {})).replaceAll(/ ± \S+/g, '')).toMatch(
      /Rank-1 +Rank-5 +Rank-10 +mAP +mINP\n +this model +0.50 +0.60 +0.70 +0.40 +0.30\n/,
    );
  });

  it('names the precisions of all jobs', () => {
    expect(buildReport({ ...facts, devices: [{ precision: 'fp32' }, { precision: 'bf16' }] as never }).precision).toBe(
      'bf16 and fp32',
    );
  });

  it('shows margins, the copies that were left out, and a speed below one image a second', () => {
    const scores = [{ name: 'recallAt1', value: 0.3123, margin: 0.052 }];
    const conventions = ['copies: Copies were left out', 'leftOut: 3 of the 9 queries'];
    const unseen = { ...evaluationOf('unseen', 0), scores, conventions };
    const report = buildReport({ ...facts, unseen, wholeRun: { trainSeconds: 1000, images: 321 } });
    expect(report.margins?.scores).toEqual({ recallAt1: 0.052 });
    const text = formatReport(report, 'runs/1', styleFor({}, {}));
    for (const part of ['0.31 ± 0.05', 'Copies were left out.', '3 of the 9 queries.', ' 0.32 images/s'])
      expect(text).toContain(part);
  });

  it("shows the metrics beside raw pixels, and the model's path", () => {
    const text = formatReport(buildReport(facts), 'runs/1', styleFor({}, {}));
    expect(text).toMatch(/this model +0\.750/);
    expect(text).toMatch(/raw pixels +0\.250/);
    expect(text).toContain('runs/1/model.safetensors');
  });

  it.each([
    [{ step: 60 }, 100, 'verification', /of this model\n\n +lfw +0\.990/],
    [undefined, 80, 'lastVerification', /after step 80 \(the saved model was not scored\)\n\n +lfw +0\.500/],
  ])('says whose accuracy on the verification sets it shows: %j', (ofModel, lastStep, key, lines) => {
    const accuracyAt = (step: number, value: number) => ({
      ...evaluationOf('verification', 0),
      step,
      scores: [{ name: 'lfw', value, margin: 0.004 }],
    });
    const model = { step: 60, bestStep: 60, ...(ofModel && { verification: accuracyAt(ofModel.step, 0.99) }) };
    const finished = { ...facts.finished, model };
    const report = buildReport({ ...facts, finished, lastVerification: accuracyAt(lastStep, 0.5) });
    expect(Object.keys(report).filter((name) => /verification/i.test(name))).toEqual([key]);
    expect(formatReport(report, 'runs/1', styleFor({}, {}))).toMatch(lines);
  });

  it('names the ranks whose weights were replaced', () => {
    const difference = {
      step: 70,
      outcome: 'healed',
      ranks: [1],
      slices: [3],
      numSlices: 64,
      tensors: ['a'],
      evidence: 'f',
    };
    const report = buildReport({ ...facts, replicaDifferences: [difference] });
    expect(report.replicaDifferences).toEqual([difference]);
    expect(formatReport(report, 'runs/1', styleFor({}, {}))).toContain('The weights of rank 1 diverged');
  });

  it("names the model's step when the best validation was kept", () => {
    const report = buildReport({ ...facts, finished: { ...facts.finished, model: { step: 60, bestStep: 60 } } });
    expect(report).toMatchObject({ steps: 100, modelStep: 60 });
    expect(formatReport(report, 'runs/1', styleFor({}, {}))).toContain(
      'safetensors (from step 60, the best validation)',
    );
  });

  it.each([
    [{ step: 60, bestStep: 60 }, /from step 60, the best validation; .* step 100/],
    [{ step: 100, bestStep: 60 }, /from step 100, the last one\)\n.*runs\/1\/checkpoints\/step-000060/],
    [{ step: 100, bestStep: 0 }, /from step 100, the last one\)\nReport/],
    [{ step: 0, bestStep: 0 }, /first model, from step 0, .* step 100/],
  ])("names the model's step and the last one when a run is stopped with %o", (model, lines) => {
    const report = buildReport({ ...facts, finished: { ...facts.finished, complete: false, model }, unseen: null });
    expect(report).toMatchObject({ modelStep: model.step, bestStep: model.bestStep || null, scores: null });
    expect(formatReport(report, 'runs/1', styleFor({}, {}))).toMatch(lines);
  });

  it('lists the stragglers with their steps', () => {
    const input = { rank: 2, cause: 'input', text: 'rank 2 waits', firstStep: 60, lastStep: 70 } as const;
    const edge = { rank: 1, cause: 'network', text: 'edge 1→2 is slow', firstStep: 80, lastStep: null } as const;
    const text = formatReport(buildReport({ ...facts, stragglers: [input, edge] }), 'runs/1', styleFor({}, {}));
    expect(text).toContain('\n  from step 60 to 70: rank 2 waits\n  from step 80 to the end: edge 1→2 is slow\n');
    expect(formatReport(buildReport(facts), 'runs/1', styleFor({}, {}))).not.toContain('Stragglers');
  });

  it('shows how to resume a stopped run', () => {
    const finished = { ...facts.finished, complete: false };
    const text = formatReport(buildReport({ ...facts, finished, unseen: null }), 'runs/1', styleFor({}, {}));
    expect(text).toContain('Stopped after 100 steps');
    expect(text).toContain('--resume=runs/1');
  });
});

it("divides a step's images by all of its time, without the pauses between steps", () => {
  const phases = { 'waiting for data': 1, gradients: 2, apply: 4, validation: 8, checkpoint: 16 };
  expect(
    stepRate({ images: 70, seconds: Object.entries(phases).map(([phase, seconds]) => ({ phase, seconds })) }),
  ).toBe(10);
});
