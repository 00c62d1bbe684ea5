import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { composeReport } from '@circlet/report';
import { numRunsInTest } from '@circlet/testing/cases';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { initialState } from '../../src/cluster/membership/state.ts';
import { step as decide } from '../../src/cluster/membership/step.ts';
import { readRun } from '../../src/cluster/report/read-run.ts';
import { keepHistory } from '../../src/cluster/telemetry/history/keep-history.ts';
import { readHistory } from '../../src/cluster/telemetry/history/read-history.ts';
import { emptyProgress, settingsOf, untilTraining } from '../support/membership-events.ts';
import { trainedRun } from '../support/trained-run.ts';

const [STEPS, BATCH, SAVE_EVERY, FLOPS_PER_STEP] = [120, 8, 10, 1_000];

/** A job trains `steps` steps, and is then stopped, killed, or loses only its coordinator and goes on to a stop. */
interface Cut {
  readonly steps: number;
  readonly stepMs: number;
  readonly ending: 'stop' | 'kill' | 'failover';
  readonly isInNewFolder: boolean;
}

const states = [initialState({ ...settingsOf(2), maxWorkers: 2 })];
for (const event of untilTraining(['w0', 'w1'], 0, states[0]!)) states.push(decide(states.at(-1)!, event).state);

/** Trains a simulated run in jobs, and returns its history with what the jobs have really done. */
async function trainInJobs(cuts: readonly Cut[]) {
  const root = mkdtempSync(join(tmpdir(), 'circlet-jobs-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const sums = { steps: 0, seconds: 0 };
  let [nowMs, checkpoint] = [0, 0];
  let folder: string | null = null;
  for (const [index, { steps, stepMs, ending, isInNewFolder }] of [...cuts, LAST_JOB].entries()) {
    const resumedRun: string | null = checkpoint === 0 ? null : folder;
    if (checkpoint === 0) Object.assign(sums, { steps: 0, seconds: 0 });
    if (resumedRun === null || isInNewFolder) mkdirSync((folder = join(root, String(index))));
    const [firstStep, lastStep] = [checkpoint, Math.min(STEPS, checkpoint + steps)];
    let step = firstStep;
    const totals = {
      valuesOf: (metric: string) => (metric.endsWith('flops_total') ? [FLOPS_PER_STEP * (step - firstStep)] : []),
    };
    const options = { folder: folder!, resumedRun, totals, nowMs: () => nowMs, warn: expect.fail };
    let history = keepHistory({ ...options, before: null });
    // The job waits in the scheduler's queue, which is no training time.
    nowMs += 3_600_000;
    states.slice(1).forEach((state, at) => history.changed(states[at]!, state));
    while (step < lastStep) {
      nowMs += stepMs;
      history.message({ kind: 'progress', body: { ...emptyProgress, step, images: BATCH, loss: 1 / ++step } });
      if (step % SAVE_EVERY !== 0) continue;
      const scores = [{ name: 'recallAt1', value: step / STEPS, margin: 0 }];
      history.message({
        kind: 'evaluation',
        body: { step, what: 'unseen', scores, conventions: [], numImages: 1, numClasses: 1 },
      });
      await history.save();
      checkpoint = step;
      if (ending === 'failover') history = keepHistory({ ...options, before: states.at(-1)! });
    }
    if (ending !== 'kill') {
      history.ended(((lastStep - firstStep) * stepMs) / 1000);
      checkpoint = step;
    }
    await history.save();
    sums.steps += lastStep - firstStep;
    sums.seconds += ((lastStep - firstStep) * stepMs) / 1000;
  }
  return { history: readHistory(folder!)!, sums };
}

const LAST_JOB: Cut = { steps: STEPS, stepMs: 100, ending: 'stop', isInNewFolder: false };

it('a run that is cut into jobs has the curves of the uncut run, and the sums of its jobs', async () => {
  const { history: uncut } = await trainInJobs([]);
  const cut = fc.record({
    steps: fc.integer({ min: 1, max: 25 }),
    stepMs: fc.constantFrom(50, 100, 2_000),
    ending: fc.constantFrom('stop', 'kill', 'failover'),
    isInNewFolder: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(cut, { minLength: 1, maxLength: 4 }), async (cuts) => {
      const { history, sums } = await trainInJobs(cuts);
      for (const name of ['step', 'loss'] as const)
        expect(history.steps.columns[name]).toEqual(uncut.steps.columns[name]);
      expect(history.validations).toEqual(uncut.validations);
      expect(history.work).toMatchObject({
        images: BATCH * sums.steps,
        repeatedImages: BATCH * (sums.steps - STEPS),
        flops: FLOPS_PER_STEP * sums.steps,
        trainSeconds: expect.closeTo(sums.seconds) as number,
        workerSeconds: expect.closeTo(2 * sums.seconds) as number,
      });
    }),
    { numRuns: numRunsInTest(25) },
  );
});

const event = (name: string, fields = {}): string =>
  `${JSON.stringify({ time: '2026-11-28T00:00:00Z', event: name, ...fields })}\n`;

it('counts the steps whose reports were lost with their coordinator', async () => {
  using run = await trainedRun({ steps: 40 });
  const options = { folder: run.folder, totals: { valuesOf: () => [] }, nowMs: () => 0, warn: expect.fail };
  const history = keepHistory({ ...options, before: states.at(-1)! });
  history.message({ kind: 'progress', body: { ...emptyProgress, step: 50, images: 128 } });
  expect(history.work).toMatchObject({ images: 51 * 128, trainSeconds: 50 });
});

it('counts lost steps with the batch size that they had', async () => {
  using run = await trainedRun({ steps: 40 });
  const options = { folder: run.folder, totals: { valuesOf: () => [] }, nowMs: () => 0, warn: expect.fail };
  const history = keepHistory({ ...options, before: null, resumedRun: run.folder });
  history.message({ kind: 'progress', body: { ...emptyProgress, step: 30, images: 1_024 } });
  expect(history.work.repeatedImages).toBe(10 * 128);
});

it('the report of a killed job has its step, and not that of the job before', async () => {
  using run = await trainedRun({ steps: 40 });
  const report = JSON.parse(readFileSync(join(run.folder, 'report.json'), 'utf8')) as object;
  run.write('report.json', JSON.stringify({ ...report, complete: false, steps: 30 }));
  appendFileSync(join(run.folder, 'events.jsonl'), event('ended', { complete: false, steps: 30 }));
  expect(readRun(run.folder)).toMatchObject({ steps: 30, outcome: { kind: 'stopped' } });
  appendFileSync(join(run.folder, 'events.jsonl'), event('training', { totalSteps: 80, stepsPerEpoch: 10 }));
  expect(readRun(run.folder)).toMatchObject({ steps: 40, epochs: 4, outcome: { kind: 'unfinished' } });
});

it('the report of an older folder leaves out the figures that it lacks', async () => {
  using run = await trainedRun({ steps: 40 });
  const { work, ...curves } = JSON.parse(readFileSync(join(run.folder, 'history.json'), 'utf8')) as {
    work: Record<string, unknown>;
    steps: { columns: { step: number[] } };
  };
  const { images, workerSeconds, processorSeconds, flops, limitPerWorker, phaseSeconds } = work;
  const released = {
    ...curves,
    work: { images, workerSeconds, processorSeconds, flops, limitPerWorker, phaseSeconds },
  };
  writeFileSync(join(run.folder, 'history.json'), JSON.stringify(released));
  const pageOf = (): string =>
    composeReport([readRun(run.folder)], { styleSheet: '', made: '', hourlyPrice: null }).page;
  expect(readRun(run.folder).work).toMatchObject({ trainSeconds: 40, flops: 3e12, stepTime: null });
  expect(pageOf()).not.toMatch(/computing gradients|waiting for the all-reduce/);

  // With several jobs, it has only the longest job's FLOPs and CPU time.
  appendFileSync(join(run.folder, 'events.jsonl'), event('training'));
  expect(readRun(run.folder).work).toMatchObject({ trainSeconds: 40, flops: null, processorSeconds: null });
  expect(pageOf()).toContain('Images trained</th><td>5,120<');

  // A run that was resumed in a new folder has only its last job.
  released.steps.columns.step = released.steps.columns.step.map((step: number) => step + 100);
  writeFileSync(join(run.folder, 'history.json'), JSON.stringify(released));
  expect(pageOf()).toContain('Images trained</th><td>–<');
  expect(pageOf()).not.toContain('over the whole training');
});

it("the report has the last job's account beside that of all jobs, with the pauses that an earlier release has stored", async () => {
  using run = await trainedRun({ steps: 40 });
  const { folder } = run;
  const stored = JSON.parse(readFileSync(join(folder, 'history.json'), 'utf8')) as { work: object };
  const stepTime = { steps: 10, computing: 10, images: 30, network: 0, slowerWorker: 0 };
  const work = { ...stored.work, stepTime, phaseSeconds: { validation: 10 } };
  writeFileSync(join(folder, 'history.json'), JSON.stringify({ ...stored, work }));
  for (const images of [30, 0]) {
    const job = keepHistory({
      folder,
      resumedRun: folder,
      before: null,
      totals: { valuesOf: () => [] },
      nowMs: () => 0,
      warn: (text) => expect.unreachable(text),
    });
    job.stepTime({ ...stepTime, images });
    await job.save();
  }
  const { page } = composeReport([readRun(folder)], { styleSheet: '', made: '', hourlyPrice: null });
  expect(page).toContain('>waiting for images</th><td>60 %');
  expect(page).toContain('>validating</th><td>10 %');
  expect(page).toContain('>last job: waiting for images</th><td>0 %');
});
