import type { ControlMessage } from '@circlet/protocol';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { healthMonitor, type HealthMonitorDependencies } from '../src/cluster/health/health-monitor.ts';
import { membershipClock } from '../src/cluster/job/job.ts';
import type { RunDirectory } from '../src/cluster/run-folder/run-directory.ts';
import { initialState, type MembershipEvent, type MembershipState } from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { jsonReporter } from '../src/cluster/output/json-reporter.ts';
import { coordinatorMetrics } from '../src/cluster/telemetry/metrics.ts';
import { settingsOf, untilTraining } from './support/membership-events.ts';

/** Creates the health monitor of a run, which has two workers by default. */
function watched(
  nowMs: () => number,
  onPermanentHang: HealthMonitorDependencies['onPermanentHang'] = (reason) => expect.fail(reason),
  numWorkers = 2,
) {
  let state: MembershipState = initialState({
    ...settingsOf(numWorkers),
    maxWorkers: 99,
    numMicroBatches: 8 * numWorkers,
  });
  const files = new Map<string, string>();
  const warnings: string[] = [];
  const wanted: string[] = [];
  const directory: RunDirectory = {
    path: '/no/such/folder',
    write: (name, text) => void files.set(name, String(text)),
    log: () => undefined,
    publish: () => undefined,
    discardIfEmpty: () => undefined,
  };
  const trouble = healthMonitor({
    reporter: { ...jsonReporter(() => 0), note: () => undefined, warn: (text) => void warnings.push(text) },
    metrics: coordinatorMetrics(),
    directory,
    requestFlightRecord: (id) => void wanted.push(id),
    onPermanentHang,
    state: () => state,
    nowMs,
  });
  const happens = (event: MembershipEvent): void => {
    const decision = step(state, event);
    state = decision.state;
    decision.effects.forEach((effect) => effect.kind === 'log' && trouble.event(effect.event, effect.fields));
  };
  // No second passes before the first loss.
  const names = Array.from({ length: numWorkers }, (_, slot) => `w${slot}@${slot}`);
  untilTraining(names, 0, state).forEach(happens);
  return { files, warnings, wanted, trouble, happens };
}

const entry = { generation: 1, step: 4, kind: 'phase', name: 'apply', lane: '', sequence: 0, phase: '', chunk: 0 };
const entries = [{ ...entry, waits: [], beganAgo: 2, endedAgo: 1, failed: false }];

it('writes a flight record of the last generation when the run ends for lack of workers', () => {
  const { files, trouble, happens } = watched(() => 0);
  happens({ kind: 'exited', slot: 1, how: 'was killed', nowMs: 0 });
  trouble.tick();
  trouble.message('w0', { kind: 'flightRecord', body: { entries } } as ControlMessage);
  trouble.failed('1 worker of at least 2 for 5 s');
  expect([...files.keys()]).toEqual(['flight-record-1.json']);
  expect(JSON.parse(files.get('flight-record-1.json') ?? '')).toMatchObject({
    workers: [
      { rank: 0, record: { entries } },
      { rank: 1, record: null },
    ],
  });
});

it("writes the survivors' flight record when a worker is lost", async () => {
  const { files, wanted, trouble, happens } = watched(() => 0);
  happens({ kind: 'exited', slot: 1, how: 'was killed', nowMs: 0 });
  // The lost worker's record is not awaited.
  expect(wanted).toEqual(['w0']);
  trouble.message('w0', { kind: 'flightRecord', body: { entries } } as ControlMessage);
  await expect.poll(() => files.size).toBeGreaterThan(0);
  expect(JSON.parse(files.get('flight-record-1.json') ?? '')).toMatchObject({
    cause: expect.stringContaining('was killed') as string,
    workers: [
      { rank: 0, record: { entries } },
      { rank: 1, record: null },
    ],
  });
});

it.each([
  { numWorkers: 64, numRecords: 2 },
  { numWorkers: 65, numRecords: 1 },
])('asks for $numRecords flight records when a run of $numWorkers loses two workers', ({ numWorkers, numRecords }) => {
  const { wanted, happens } = watched(() => 0, undefined, numWorkers);
  for (const slot of [1, 2]) happens({ kind: 'exited', slot, how: 'was killed', nowMs: 0 });
  expect(wanted.filter((id) => id === 'w0')).toHaveLength(numRecords);
});

it('writes a flight record for a silent worker, but not for one that reports its error', () => {
  const { wanted, happens } = watched(() => 0);
  const nowMs = 29_000;
  const beat = { kind: 'heartbeat', body: { step: 4, phase: 'gradients', shareDone: 0, residentBytes: 0 } } as const;
  happens({ kind: 'message', id: 'w0', nowMs, message: beat });
  happens({ kind: 'tick', nowMs: nowMs + 2_000 });
  expect(wanted).toEqual(['w0']);

  const other = watched(() => 0);
  const body = { code: 'CIRCLET_DATA_TOO_MANY_BROKEN', message: 'broken images', step: 0, userError: true };
  other.happens({ kind: 'message', id: 'w1', nowMs: 0, message: { kind: 'failed', body } });
  expect(other.wanted).toEqual([]);
});

it('reports no hang for the time that the coordinator was suspended', () => {
  const clock = { ms: 0 };
  const { warnings, trouble } = watched(membershipClock(0, () => clock.ms));
  const body = { generation: 1, step: 4, phase: 'gradients', idleSeconds: 0, waiting: [] };
  const tell = (id: string): boolean => trouble.message(id, { kind: 'whereabouts', body } as ControlMessage);
  ['w0', 'w1'].forEach(tell);
  clock.ms += 3_600_000;
  trouble.tick();
  expect(warnings).toEqual([]);
  // One of them is stopped then.
  for (let seconds = 0; seconds < 6; seconds++) {
    clock.ms += 1_000;
    tell('w0');
    trouble.tick();
  }
  expect(warnings).toEqual([naming(/^rank 1\b/)]);
});

it('ends an hour without progress in which no generation trains', () => {
  let nowMs = 0;
  const ended: unknown[] = [];
  const { trouble, happens } = watched(
    () => nowMs,
    (...hang) => ended.push(hang),
  );
  const after = (minutes: number, shareDone: number): unknown[] => {
    nowMs += 60_000 * minutes;
    trouble.message('w0', { kind: 'heartbeat', body: { step: 0, phase: 'restoring', residentBytes: 0, shareDone } });
    trouble.tick();
    return ended.splice(0);
  };
  expect([after(0, 0), after(600, 0)].flat()).toEqual([]);
  happens({ kind: 'exited', slot: 1, how: 'was killed', nowMs });
  expect([after(59, 0), after(59, 0.5), after(59, 0.5)].flat()).toEqual([]);
  expect(after(1, 0.5)).toEqual([[expect.stringContaining('rank 0'), 'all']]);
});

it('reports a start as hung within two minutes in which no worker uses the CPU', () => {
  let [seconds, cpuSeconds] = [0, 0];
  const { trouble, happens, warnings } = watched(() => 1_000 * seconds);
  happens({ kind: 'exited', slot: 1, how: 'was killed', nowMs: 0 });
  const spend = (numSeconds: number, cores: number): string[] => {
    for (const end = seconds + numSeconds; seconds < end; seconds++) {
      const body = { step: 0, phase: 'restoring', residentBytes: 0, shareDone: 0, cpuSeconds: (cpuSeconds += cores) };
      trouble.message('w0', { kind: 'heartbeat', body });
      trouble.tick();
    }
    return warnings.splice(0);
  };
  expect([spend(600, 0.5), spend(90, 0.01)].flat()).toEqual([]);
  expect(spend(60, 0.01)).toEqual([naming('702 s')]);
});
