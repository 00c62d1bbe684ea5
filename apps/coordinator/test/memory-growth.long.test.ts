import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { writesDone } from '@circlet/common/internal';
import type { ControlBodies, ControlMessage } from '@circlet/protocol';
import { parseRecipe, presetText } from '@circlet/recipe';
import { expect, it } from 'vitest';
import { liveRun } from '../src/cluster/dashboard/live-run.ts';
import { observeStragglers } from '../src/cluster/health/stragglers/observe-stragglers.ts';
import { healthMonitor } from '../src/cluster/health/health-monitor.ts';
import { messageRouter } from '../src/cluster/job/route-messages.ts';
import { driveMembership } from '../src/cluster/job/membership-driver.ts';
import { observeRun } from '../src/cluster/job/observe-run.ts';
import { createRunDirectory } from '../src/cluster/run-folder/run-directory.ts';
import { runLedger } from '../src/cluster/job/run-ledger.ts';
import { initialState } from '../src/cluster/membership/state.ts';
import { jsonReporter } from '../src/cluster/output/json-reporter.ts';
import { keepHistory } from '../src/cluster/telemetry/history/keep-history.ts';
import { tensorboardLog } from '../src/cluster/telemetry/tensorboard/tensorboard-log.ts';
import { coordinatorMetrics } from '../src/cluster/telemetry/metrics.ts';
import { scrapeTargets } from '../src/cluster/telemetry/scrape-targets.ts';
import { runTimeline } from '../src/cluster/telemetry/timeline/run-timeline.ts';
import { emptyProgress, settingsOf, untilTraining } from './support/membership-events.ts';
import { density, trace } from './support/worker-messages.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

/** A million take five times as long and show the same. */
const NUM_STEPS = 200_000;
/** After this many steps, every curve has been thinned and every bounded buffer is full. */
const WARM_UP_STEPS = 20_000;
/** Keeping one number for every step would exceed this. */
const MAX_GROWTH_BYTES = 8 * (NUM_STEPS - WARM_UP_STEPS);

/** Assembles all consumers of worker messages as `runJob` does, without sockets. */
function coordinator(root: string) {
  const clock = { nowMs: Date.UTC(2026, 0, 1) };
  const nowMs = (): number => clock.nowMs;
  const warn = (text: string): never => expect.fail(text);
  const reporter = {
    ...jsonReporter(nowMs),
    event: () => undefined,
    note: () => undefined,
    warn,
    progress: () => undefined,
  };
  const recipe = parseRecipe(presetText('emoji-quickstart'));
  const metrics = coordinatorMetrics();
  const directory = createRunDirectory({ root, recipeName: recipe.name, now: () => new Date() });
  const observer = observeRun(reporter, metrics, directory, '');
  const ledger = runLedger({ recipe, folder: directory.path, resumed: null, nowMs, warn });
  const history = keepHistory({ folder: directory.path, before: null, totals: metrics.totals, nowMs, warn });
  const membership = driveMembership(initialState({ ...settingsOf(2), maxWorkers: 2 }), {
    ...{ send: () => undefined, log: observer.event, record: () => ledger.record(), account: () => undefined },
    ...{ restart: () => undefined, begin: (...change) => ledger.changed(...change), keep: () => true },
    changed(before, after) {
      observer.changed(before, after);
      history.changed(before, after);
      live.changed(before, after);
    },
  });
  const state = (): typeof membership.state => membership.state;
  const live = liveRun({
    ...{ recipe, folder: directory.path, metrics: '', tokenFile: '', state, nowMs },
    ...{ wantTimeline: () => undefined, isTraced: true, earlier: null },
  });
  const health = healthMonitor({
    ...{ reporter, metrics, directory, requestFlightRecord: () => undefined, onPermanentHang: warn, state, nowMs },
  });
  const hear = messageRouter({
    ...{ incarnation: 1, superseded: (error) => warn(error.message), onStranger: warn, membership, ledger, observer },
    tensorboard: tensorboardLog({ folder: directory.path, resumedRun: null, hyperparameters: () => ({}), warn }),
    ...{ history, live, metrics, targets: scrapeTargets(), health, send: () => undefined, timeMs: nowMs },
    warn,
    stepTime: { message: () => undefined },
    files: { answer: () => Promise.resolve({}) },
    stragglers: observeStragglers(reporter, metrics, directory.log),
    timeline: runTimeline({ path: undefined, numSteps: 200 }),
  });
  untilTraining(['w0', 'w1'], nowMs(), membership.state).forEach((event) => membership.dispatch(event));
  return {
    clock,
    live,
    history,
    says: <K extends keyof ControlBodies>(from: string, kind: K, body: ControlBodies[K]): void =>
      void hear(from, { kind, body } as ControlMessage, { incarnation: 1, sequence: 0 } as never),
  };
}

it(`uses no more memory after ${NUM_STEPS.toLocaleString('en')} steps than after ${WARM_UP_STEPS.toLocaleString('en')}`, async () => {
  const root = mkdtempSync(join(tmpdir(), 'circlet-long-'));
  try {
    const { clock, live, history, says } = coordinator(root);
    let numTold = 0;
    live.feed.subscribe((json) => (numTold += json.length));
    const seconds = [{ phase: 'gradients', seconds: 0.4 }];
    const train = async (from: number, to: number): Promise<number> => {
      for (let step = from; step < to; step++) {
        clock.nowMs++;
        says('w0', 'progress', {
          ...emptyProgress,
          step,
          batch: step,
          loss: 1 / step,
          gradientNorm: 1,
          images: 128,
          seconds,
        });
        if (step % 1_000 > 0) continue;
        ['w0', 'w1'].forEach((id, rank) => says(id, 'trace', trace(step, rank)));
        says('w0', 'density', density(step));
        // This replaces the feed's timer, which cannot fire during this loop.
        live.feed.flush();
        await nextTurn();
        if (step % 10_000 === 0) says('w0', 'checkpointSaved', { step, path: `checkpoints/${step}` });
      }
      live.feed.flush();
      await history.save();
      await writesDone(root);
      collectGarbage();
      return process.memoryUsage().heapUsed;
    };
    const before = await train(0, WARM_UP_STEPS);
    expect((await train(WARM_UP_STEPS, NUM_STEPS)) - before).toBeLessThan(MAX_GROWTH_BYTES);
    expect(numTold).toBeGreaterThan(0);
  } finally {
    rmSync(root, { recursive: true });
  }
});
