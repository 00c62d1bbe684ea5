import fs, {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { hostname, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { styleFor } from '@circlet/common';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { formatStatus } from '../src/cli/output/status-text.ts';
import { type RemoteRuns, remoteRuns, UnreachableError } from '../src/cluster/launchers/ssh/remote-runs.ts';
import { type JobStatus, thisProcess } from '../src/cluster/run-folder/status-file.ts';
import { readRunFacts } from '../src/cluster/status/run-facts.ts';
import { type RunView, summarize } from '../src/cluster/status/run-summary.ts';
import { findRun, lookAtAllRuns } from '../src/operations/find-runs.ts';

const LONG_AGO = new Date(Date.now() - 3_600_000);
/** Linux allows no process id above 2^22. */
const DEAD = { host: hostname(), pid: 2 ** 23, began: '1' };
const ELSEWHERE = { host: `not-${hostname()}`, pid: 7, began: '1' };

type Files = Readonly<Record<string, string | object>>;

/** Writes files into a new folder. Those named in `old` were last modified an hour ago. */
function folderWith(files: (folder: string) => Files, old: readonly string[] = []): string {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-status-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, content] of Object.entries(files(folder))) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), typeof content === 'string' ? content : JSON.stringify(content));
    if (old.includes(name)) utimesSync(join(folder, name), LONG_AGO, LONG_AGO);
  }
  return folder;
}

function statusWith(changes: Partial<JobStatus>): JobStatus {
  return {
    job: 'one',
    phase: 'training',
    reason: null,
    mayBeRequeued: false,
    coordinator: ELSEWHERE,
    launcher: null,
    hasLauncher: null,
    startedAt: LONG_AGO.toISOString(),
    updatedAt: LONG_AGO.toISOString(),
    step: 25,
    totalSteps: 100,
    loss: 1,
    imagesPerSecond: 80,
    secondsLeft: 9,
    scores: [],
    hosts: [],
    dashboard: '',
    folder: '',
    url: null,
    resumeCommand: { line: 'circlet launch --hosts=a,b', isInPlace: false },
    ...changes,
  };
}

const summaryOf = (run: string, more: Partial<RunView> = {}) => summarize({ run, facts: readRunFacts(run), ...more });

describe('the state of a run', () => {
  it.runIf(process.platform === 'linux')('follows from a process as earlier releases record it', () => {
    const pidNamespace = readlinkSync('/proc/self/ns/pid');
    const run = folderWith(() => ({ 'status.json': statusWith({ coordinator: { ...DEAD, pidNamespace } }) }));
    expect(summaryOf(run).detail).toEqual(naming('is gone'));
    expect(thisProcess().pidNamespace).toBe(pidNamespace);
  });

  it.runIf(existsSync('/etc/machine-id'))('keeps the machine’s ID secret, but knows it in an older status file', () => {
    const older = readFileSync('/etc/machine-id', 'utf8').trim().slice(0, 8);
    const run = folderWith(() => ({ 'status.json': statusWith({ coordinator: { ...DEAD, systemId: older } }) }));
    expect(summaryOf(run).detail).toEqual(naming('is gone'));
    expect(thisProcess().systemId).toMatch(/^[\da-f]{16}$/);
  });

  it.each([
    // The writer's clock is an hour behind, but the disk's is right.
    [{}, [], 'training', ''],
    [{}, ['status.json'], 'silent', 'unknown whether its process'],
    [{ coordinator: DEAD }, [], 'silent', 'is gone'],
    [{ coordinator: { ...DEAD, pidNamespace: 'that of a container' } }, [], 'training', ''],
    [{ coordinator: { ...DEAD, systemId: 'that of a host with the same name' } }, [], 'training', ''],
    [{ saveFailure: 'the disk is full' }, [], 'training', 'Saving fails: the disk is full'],
    [{ phase: 'waiting' }, [], 'waiting', 'too few workers'],
    [{ phase: 'failed', reason: 'the disk is full' }, [], 'failed', 'the disk is full'],
    [{ phase: 'stopped', reason: 'received SIGTERM', mayBeRequeued: true }, [], 'stopped', 'only the scheduler knows'],
    [{ phase: 'complete' }, ['status.json'], 'finished', ''],
    [{ phase: 'complete' }, [], 'finished', 'stopped early'],
    [{ phase: 'of a later release' }, [], 'waiting', 'does not know'],
    [{ workers: { wanted: 16, missing: 8 } }, [], 'training', '8 of the run’s 16 workers are missing'],
    [{ phase: 'preempted', reason: 'received SIGTERM' }, [], 'waiting', 'Kubernetes starts it again'],
    [{ phase: 'preempted', reason: 'received SIGTERM' }, ['status.json'], 'failed', 'has not started again'],
  ] as const)('follows from %j, with %j outdated', (changes, old, state, detail) => {
    const run = folderWith(
      () => ({ 'status.json': statusWith(changes), 'checkpoints/step-000020/state.json': '' }),
      old,
    );
    expect(summaryOf(run)).toMatchObject({
      state,
      detail: naming(detail),
      step: 25,
      imagesPerSecond: state === 'training' ? 80 : null,
      checkpoint: { step: 20 },
      resume: ['silent', 'failed', 'stopped'].includes(state) ? `circlet launch --hosts=a,b --resume=${run}` : null,
    });
  });

  it.each([
    ['stopped', true],
    ['training', false],
  ])('says on which nodes a run that is %s must be resumed: %s', (phase, isSaid) => {
    const resumeCommand = { line: 'circlet launch --node-rank=0', isInPlace: false, how: 'on every node' };
    const status = statusWith({ phase, resumeCommand });
    const run = folderWith(() => ({ 'status.json': status, 'checkpoints/step-000020/state.json': '' }));
    expect(formatStatus(summaryOf(run), styleFor({}, {})).includes('on every node')).toBe(isSaid);
  });

  it.each([
    [{ contact: '' }, [], 'waiting', 'restarts the job once'],
    [{ contact: '' }, ['contact'], 'failed', 'nothing restarts'],
    [{}, [], 'failed', 'cannot be told from this machine'],
    [{ contact: '', stop: { job: 'one', reason: '' } }, [], 'stopped', 'cancelled its restart'],
    [{ contact: '', stop: { job: 'an earlier one', reason: '' } }, [], 'waiting', 'restarts the job once'],
    [{ contact: '', 'logs/stop': '' }, [], 'stopped', 'cancelled its restart'],
  ] as const)('depends on the launcher after a preemption: %j, with %j outdated', (files, old, state, detail) => {
    const launcherIn = (folder: string) => ({
      ...ELSEWHERE,
      startedAt: '',
      folder: `${folder}/logs`,
      contactFile: `${folder}/contact`,
    });
    const run = folderWith(
      (folder) => ({ 'status.json': statusWith({ phase: 'preempted', launcher: launcherIn(folder) }), ...files }),
      old,
    );
    expect(summaryOf(run)).toMatchObject({ state, detail: naming(detail) });
  });

  it.each([
    ['{"event":"training"}\n{"event":"ended","complete":true,"steps":9}\n{"event":"note"}\n', 'finished'],
    ['{"event":"ended","complete":false,"steps":9}\n', 'stopped'],
    ['{"event":"failed","message":"why"}\n', 'failed'],
    ['{"event":"ended","complete":true,"steps":9}\n{"event":"training"}\n{"eve', 'silent'],
  ])('is read from the events %j if the status is missing or damaged', (events, state) => {
    for (const damaged of [{}, { 'status.json': '{"job":' }, { 'status.json': '{"job":7}' }] as Files[]) {
      const run = folderWith(() => ({ 'run.json': '{}', 'events.jsonl': events, ...damaged }));
      expect(summaryOf(run)).toMatchObject({ state, detail: naming('unknown') });
    }
  });

  it.each([
    [{ phase: 'failed', isAskedToStop: true }, 'failed'],
    [{ phase: 'stopping', isAskedToStop: true, coordinator: DEAD }, 'failed'],
    [{ phase: 'failed', isAskedToStop: false }, 'stopped'],
  ])('tells a job on --hosts that has failed to stop from one whose restart was cancelled: %j', (changes, state) => {
    const launcher = { ...ELSEWHERE, startedAt: '', folder: '/none', contactFile: '/none' };
    const run = folderWith(() => ({
      'status.json': statusWith({ ...changes, launcher }),
      stop: { job: 'one', reason: '' },
    }));
    expect(summaryOf(run).state).toBe(state);
  });

  it('is not that of the last job while a new one holds the lock', () => {
    const lock = `process 8 on ${ELSEWHERE.host}\n\n1\n`;
    const run = folderWith(() => ({ 'status.json': statusWith({ phase: 'stopped' }), '.coordinator-lock': lock }));
    expect(summaryOf(run)).toMatchObject({ state: 'waiting', detail: naming('process 8'), resume: null });
  });

  it('is unknown while its host cannot be reached', () => {
    const run = folderWith(() => ({ 'status.json': statusWith({}) }));
    const summary = summaryOf(run, { remoteHost: 'a', unreachable: 'No route to host' });
    expect(summary).toMatchObject({ state: 'silent', detail: naming('No route'), step: 25, secondsLeft: null });
  });
});

it('lists nested runs, and of the jobs that have left no folder only the newest', async () => {
  const refused = (job: string, startedAt: string) => ({
    job,
    startedAt,
    process: DEAD,
    run: null,
    host: null,
    exit: { code: 2, reason: 'A flag is wrong.' },
  });
  const runs = folderWith(() => ({
    'first/status.json': statusWith({ phase: 'complete' }),
    'sweep/a/run.json': '{}',
    's3-resumed/copy/run.json': '{}',
    'ssh-logs/old/launcher.json': refused('old', '2020'),
    'ssh-logs/new/launcher.json': refused('new', '2021'),
  }));
  using remote = remoteRuns();
  const listed = (await lookAtAllRuns(runs, remote))
    .map(summarize)
    .map(({ run, state }) => [run.split(/circlet-status-\w+/)[1], state]);
  expect(listed.toSorted()).toEqual([
    ['/first', 'finished'],
    ['/ssh-logs/new', 'failed'],
    ['/sweep/a', 'silent'],
  ]);
  expect(await findRun('sweep', runs, remote).look()).toBe(null);
  expect(await findRun('first', runs, remote).look()).toMatchObject({ facts: { status: { job: 'one' } } });
});

it.each([
  ['answers', 'training', { state: 'finished', step: 100 }],
  ['has deleted the run', 'complete', { state: 'finished', step: 25 }],
  ['is away', 'complete', { state: 'finished', step: 25 }],
  [
    'is away',
    'training',
    {
      state: 'silent',
      step: 100,
      checkpoint: { ageSeconds: expect.toSatisfy((age: number) => age >= 3_604) as number },
    },
  ],
])('looks past a fetched copy at a host that %s, if the copy is %s', async (host, phase, expected) => {
  const facts = (changes: Partial<JobStatus>) =>
    readRunFacts(folderWith(() => ({ 'status.json': statusWith({ step: 100, ...changes }) })));
  const heard = { ...facts({}), checkpoint: { step: 90, name: '', ageMs: 4_000 } };
  const runs = folderWith((folder) => ({
    'one/status.json': statusWith({ phase }),
    'ssh-logs/one/launcher.json': {
      job: 'one',
      startedAt: '2020',
      process: DEAD,
      run: join(realpathSync(folder), 'one'),
      host: { target: 'a', isShared: false },
      heard: { facts: heard, atMs: LONG_AGO.getTime() },
      exit: null,
    },
  }));
  const read = () =>
    host === 'is away'
      ? Promise.reject(new UnreachableError('No route'))
      : Promise.resolve(host === 'answers' ? facts({ phase: 'complete' }) : null);
  const remote = { accessOf: () => ({ read }) } as unknown as RemoteRuns;
  expect(summarize((await findRun('one', runs, remote).look()) as RunView)).toMatchObject(expected);
});

it.each([
  [{}, [undefined, 'rendezvous']],
  [{ 'status.json': statusWith({ phase: 'stopped' }) }, ['stopped', 'rendezvous']],
])('never finds a run without a status, whenever its waiting job exits', (earlier, phases) => {
  const { readFileSync: read } = fs;
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  const seen = new Set();
  for (let exitAt = 0; exitAt < 10; exitAt++) {
    const folder = folderWith(() => ({ ...earlier, '.rendezvous-status': statusWith({ phase: 'rendezvous' }) }));
    let numReads = 0;
    vi.spyOn(fs, 'readFileSync').mockImplementation((file, options) => {
      if (numReads++ === exitAt) rmSync(join(folder, '.rendezvous-status'));
      return read(file, options);
    });
    syncBuiltinESMExports();
    const facts = readRunFacts(folder);
    expect(facts?.status).not.toBeNull();
    seen.add(facts?.status?.phase);
  }
  expect([...seen]).toEqual(phases);
});
