import { expect, it } from 'vitest';
import { initialState, type MembershipEvent } from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { type CoordinatorMetrics, coordinatorMetrics } from '../src/cluster/telemetry/metrics.ts';
import { emptyProgress, eventOf, settingsOf, untilTraining } from './support/membership-events.ts';

/** The series of a metric that are not 0, by one of their labels. */
async function seriesOf({ registry }: CoordinatorMetrics, name: string, label: string): Promise<unknown[][]> {
  const { values } = (await registry.getSingleMetric(name)?.get()) ?? { values: [] };
  return values.flatMap(({ labels, value }) => (value > 0 ? [[labels[label], value]] : []));
}

it('counts unknown error codes as "other"', async () => {
  const metrics = coordinatorMetrics();
  const told = ['CIRCLET_DATA_MISSING', 'CIRCLET_MADE_UP', 'CIRCLET_MADE_UP_TOO', '"} 1\n'];
  for (const code of told) {
    metrics.failure(code);
    metrics.cluster.lost(code);
  }
  for (const name of ['circlet_errors_total', 'circlet_workers_lost_total']) {
    expect(await seriesOf(metrics, name, 'code')).toEqual([
      ['CIRCLET_DATA_MISSING', 1],
      ['other', 3],
    ]);
  }
});

it('keeps the validation score when the test images are scored', async () => {
  const metrics = coordinatorMetrics();
  for (const [what, value] of [
    ['validation', 0.5],
    ['unseen', 0.25],
  ] as const) {
    const scores = [{ name: 'mapAtR', value, margin: 0 }];
    metrics.evaluation({ step: 1, what, scores, conventions: [], numImages: 1, numClasses: 1 });
  }
  expect(await seriesOf(metrics, 'circlet_validation_score', 'score')).toEqual([['mapAtR', 0.5]]);
});

it('counts unknown phases, metrics and outcomes as "other"', async () => {
  const metrics = coordinatorMetrics();
  for (const made of ['made up', 'made up too']) {
    const seconds = ['apply', made].map((phase) => ({ phase, seconds: 1 }));
    metrics.progress({ ...emptyProgress, seconds });
    const scores = ['mapAtR', made].map((name) => ({ name, value: 0.5, margin: 0 }));
    metrics.evaluation({ step: 1, what: 'unseen', scores, conventions: [], numImages: 1, numClasses: 1 });
    for (const outcome of ['set aside', made]) {
      const slices = { ranks: [], slices: [], numSlices: 1, tensors: [], evidence: '' };
      metrics.replicasDiffered({ step: 1, outcome, ...slices });
    }
  }
  const phases = new Set((await seriesOf(metrics, 'circlet_step_duration_seconds', 'phase')).map(([phase]) => phase));
  expect([...phases]).toEqual(['apply', 'other']);
  expect(await seriesOf(metrics, 'circlet_validation_score', 'score')).toEqual([
    ['mapAtR', 0.5],
    ['other', 0.5],
  ]);
  expect(await seriesOf(metrics, 'circlet_replica_differences_total', 'outcome')).toEqual([
    ['set aside', 2],
    ['other', 2],
  ]);
});

it('has the latest accuracy of each verification set', async () => {
  const metrics = coordinatorMetrics();
  for (const value of [0.5, 0.75]) {
    const scores = ['lfw', 'cfp_fp'].map((name, index) => ({ name, value: value - index / 4, margin: 0 }));
    metrics.evaluation({ step: 1, what: 'verification', scores, conventions: [], numImages: 1, numClasses: 0 });
  }
  expect(await seriesOf(metrics, 'circlet_verification_accuracy', 'set')).toEqual([
    ['lfw', 0.75],
    ['cfp_fp', 0.5],
  ]);
});

it('counts the workers of a sharded head as missing until it is re-sharded over them', async () => {
  const metrics = coordinatorMetrics();
  let state = initialState({ ...settingsOf(2), hasShardedHead: true });
  const feed = (...events: MembershipEvent[]): void => {
    for (const event of events) {
      const before = state;
      state = step(before, event).state;
      metrics.run.changed(before, state);
    }
  };
  feed(
    ...untilTraining(['a', 'b1'], 0, state),
    { kind: 'disconnected', id: 'b1', nowMs: 1 },
    { kind: 'tick', nowMs: 999 },
  );
  feed(...untilTraining(['b2'], 1_000, state).slice(0, 2));
  expect(state.members).toHaveLength(2);
  expect(metrics.run.workers()).toEqual({ wanted: 2, missing: 1 });
  expect(await seriesOf(metrics, 'circlet_host_workers_missing', 'host')).toEqual([['host-b', 1]]);
});

it('counts a quarantined worker as missing, also while it tries again', async () => {
  const metrics = coordinatorMetrics();
  let state = initialState(settingsOf(2));
  const feed = (nowMs: number, ...lines: string[]): void => {
    for (const [verb = '', ...words] of lines.map((line) => line.split(' '))) {
      const before = state;
      state = step(before, eventOf(verb, words, nowMs, state.generation)).state;
      metrics.run.changed(before, state);
    }
  };
  const failure = ['suspect a 1 unreachable', 'available a at=2', 'available b at=2'];
  feed(0, 'join a', 'join b', 'available a', 'available b', 'ready a', 'ready b', ...failure, ...failure);
  expect(metrics.run.workers()).toEqual({ wanted: 2, missing: 2 });
  feed(0, ...failure, 'ready a at=2', 'progress a 2');
  expect(await seriesOf(metrics, 'circlet_host_workers_missing', 'host')).toEqual([['host-b', 1]]);
  feed(400_000, 'beat a', 'beat b', 'tick', 'available a at=9');
  expect([state.prepared?.members.length, metrics.run.workers().missing]).toEqual([2, 1]);
  feed(400_000, 'ready a at=9', 'ready b at=9');
  expect(metrics.run.workers().missing).toBe(0);
});

it('counts the images and the steps that rank 0 reports', async () => {
  const metrics = coordinatorMetrics();
  for (const images of [128, 128, 64]) metrics.progress({ ...emptyProgress, images });
  const page = await metrics.registry.metrics();
  expect(page).toMatch(/^circlet_images_total\S* 320$/m);
  expect(page).toMatch(/^circlet_steps_total\S* 3$/m);
});
