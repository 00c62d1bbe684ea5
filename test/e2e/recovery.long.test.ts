import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { getText } from './support/deadline.ts';
import type { RunEvent } from './support/events.ts';
import { temporaryPlace } from './support/place.ts';
import { kill, type LiveProcess, untilAllGone } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import {
  launch,
  modelOf,
  originOf,
  recorded,
  stop,
  succeeded,
  trainsWith,
  workerMetricsUrl,
  workersOf,
} from './support/runs.ts';

// The first run never ends by itself, so no signal can come too late. The other two are told how far to train once that is known.

const GLOBAL_BATCH = 8;
const STEPS_AFTER_RESUME = 3;

describe('a run that loses a worker to kill -9, is stopped by SIGTERM and is resumed', () => {
  const place = temporaryPlace();
  // The only checkpoint is the one that SIGTERM asks for.
  const recipe = `--recipe=${place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS })}`;
  let metrics: { readonly coordinator: string; readonly worker: string };
  let log: readonly RunEvent[];
  let killedPid: number;
  let stoppedAt: number;

  beforeAll(async () => {
    await using first = launch(place, [recipe, '--workers=2', '--min-workers=2', '--run-dir=first']);
    await first.logged({ event: 'step', step: 5 });
    await recorded(place, 'first', first, { event: 'training' });
    const urls = [`${await originOf(first)}/metrics`, workerMetricsUrl(place, 'first', 1)];
    const [coordinator = '', worker = ''] = await Promise.all(urls.map((url) => getText(url)));
    metrics = { coordinator, worker };
    killedPid = (workersOf(first)[1] as LiveProcess).pid;
    kill(killedPid);
    await trainsWith(first, 2);
    stoppedAt = await stop(first);
    await untilAllGone(first);
    log = first.log;

    const steps = `--steps=${stoppedAt + STEPS_AFTER_RESUME}`;
    await using resumed = launch(place, ['--resume=first', '--workers=2', steps, '--run-dir=resumed']);
    await using undisturbed = launch(place, [recipe, '--workers=2', steps, '--run-dir=undisturbed']);
    await Promise.all([succeeded(resumed), succeeded(undisturbed)]);
  });
  afterAll(() => place[Symbol.dispose]());

  it('names the lost worker and replaces it', () => {
    expect(log.filter(({ event }) => event === 'worker lost')).toMatchObject([
      { rank: 1, pid: killedPid, code: 'CIRCLET_COORDINATOR_WORKER_LOST' },
    ]);
    expect(log.filter(({ event }) => event === 'worker started again')).toMatchObject([{ slot: 1 }]);
  });

  it('resumes at the step at which it stopped', () => {
    expect(place.events('resumed').find(({ event }) => event === 'training')).toMatchObject({ firstStep: stoppedAt });
  });

  it('ends with the bits of an undisturbed run', () => {
    expect(modelOf(place, 'resumed').equals(modelOf(place, 'undisturbed'))).toBe(true);
  });

  it('has trained every sample exactly once', async () => {
    const trainedPositions = (stoppedAt + STEPS_AFTER_RESUME) * GLOBAL_BATCH;
    expect(await auditOf(place, 'resumed')).toMatchObject({ code: 0, isProven: true, trainedPositions });
  });

  it("serves the coordinator's metrics, which agree with the log", () => {
    const valueOf = (name: string): number =>
      Number(new RegExp(`^circlet_${name}\\{run="first"\\} (\\S+)$`, 'm').exec(metrics.coordinator)?.[1]);
    const steps = valueOf('step');
    const last = log.find(({ event, step }) => event === 'step' && step === steps - 1);
    expect(last).toMatchObject({ loss: valueOf('loss'), learningRate: valueOf('learning_rate') });
    expect(valueOf('images_total')).toBe(steps * GLOBAL_BATCH);
    for (const name of ['circlet_step_duration_seconds', 'circlet_generation']) {
      expect(metrics.coordinator).toContain(`# HELP ${name} `);
    }
  });

  it("serves each worker's metrics", () => {
    const { worker } = metrics;
    expect(worker).toMatch(/circlet_collective_bytes_total\{.*bucket="totals#\d+".*rank="1".*\} [1-9]/);
    expect(worker).toMatch(/circlet_collective_duration_seconds_count\{.*bucket="bucket0#\d+".*\} [1-9]/);
    expect(worker).toMatch(/circlet_worker_waiting_seconds_total\{.*for="data".*\}/);
    const [, images, steps] = /images_total\S* (\d+)[^]*worker_steps_total\S* (\d+)/.exec(worker) ?? [];
    expect(Number(steps)).toBeGreaterThan(0);
    expect(Number(images)).toBe((GLOBAL_BATCH / 2) * Number(steps));
  });
});
