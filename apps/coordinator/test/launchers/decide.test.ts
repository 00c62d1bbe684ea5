import { describe, expect, it } from 'vitest';
import { naming } from '../../../../vitest.matchers.ts';
import type { Offer } from '../../src/cluster/job/offer.ts';
import type { Disconnection } from '../../src/cluster/launchers/ssh/connection.ts';
import { decide, MAX_RETRIES } from '../../src/cluster/launchers/ssh/decide.ts';
import {
  initialLauncher,
  type LauncherEffect,
  type LauncherEvent,
} from '../../src/cluster/launchers/ssh/launcher-state.ts';
import type { TaskState } from '../../src/cluster/launchers/ssh/messages.ts';

type Untimed<Event> = Event extends unknown ? Omit<Event, 'nowMs'> : never;

const KILLED = { end: { code: null } };
const TRAINED = { runDir: 'run', hasTrained: true };
const exited = (code: number, more: TaskState = {}): TaskState => ({ end: { code }, ...more });

/** A launcher whose first attempt has begun on two hosts. */
function launcher() {
  let [state, nowMs] = [initialLauncher(['a', 'b'], true), 0];
  const effects: (LauncherEffect & { readonly atMs: number })[] = [];
  const send = (event: Untimed<LauncherEvent>): void => {
    // A decision that changed its input would throw.
    [state, ...state.hosts].forEach(Object.freeze);
    const decision = decide(state, { ...event, nowMs });
    state = decision.state;
    effects.push(...decision.effects.map((effect) => ({ ...effect, atMs: nowMs })));
  };
  [0, 1].forEach((rank) => send({ kind: 'connected', rank }));
  effects.length = 0;
  return {
    send,
    report: (rank: number, task: TaskState) =>
      send({ kind: 'reported', rank, number: state.hosts[rank]?.number ?? 0, task }),
    cut: (rank: number, cause: Disconnection['cause'] = 'lost') =>
      send({ kind: 'disconnected', rank, why: { cause, code: 1, text: 'what it printed' } }),
    wait(seconds: number) {
      for (let second = 0; second < seconds; second++) {
        nowMs += 1_000;
        send({ kind: 'tick' });
      }
    },
    all: <Kind extends LauncherEffect['kind']>(kind: Kind) =>
      effects.filter((effect): effect is (typeof effects)[number] & { kind: Kind } => effect.kind === kind),
  };
}

describe('the launcher', () => {
  it('restarts a task only while its coordinator answers, ever more slowly and without end', () => {
    const { send, report, cut, wait, all } = launcher();
    cut(0);
    report(1, KILLED);
    wait(600);
    expect(all('start')).toEqual([]);
    send({ kind: 'connected', rank: 0 });
    for (let second = 0; second < 1_800; second++) {
      report(1, KILLED);
      wait(1);
    }
    const times = all('start').map(({ atMs }) => atMs / 1000);
    const gaps = times.slice(1).map((time, at) => time - (times[at] as number));
    expect(gaps).toEqual([6, 12, 24, 48, ...Array<number>(28).fill(60)]);
    expect(all('exit')).toEqual([]);
  });

  it('restarts task 0 as a follower if another task leads', () => {
    const { report, wait, all } = launcher();
    const leader = { rank: 1, host: 'to b', isOnOtherNode: true };
    report(0, { ...KILLED, leader });
    wait(5);
    expect(all('start')).toMatchObject([{ rank: 0, role: { leader } }]);
  });

  it('restarts the job only once a silent host has reported the end of its task', () => {
    const { send, report, cut, wait, all } = launcher();
    cut(1);
    report(0, { ...KILLED, ...TRAINED, savedStep: 20 });
    wait(600);
    send({ kind: 'connected', rank: 1 });
    expect([all('start'), all('order')]).toMatchObject([[], [{ rank: 1, order: { kind: 'kill' } }]]);
    report(1, KILLED);
    expect(all('attempt')).toMatchObject([{ runDir: 'run' }]);
    expect(all('start').map(({ role }) => role)).toMatchObject([
      { needs: 'checkpoint', hadRun: true },
      { needs: 'checkpoint', hadRun: false },
    ]);
  });

  it('gives up on a job that saves nothing new for over ten minutes, and counts anew after a checkpoint', () => {
    const { report, wait, all } = launcher();
    for (let second = 0; second < 1_500; second++) {
      report(0, exited(1, { savedStep: second < 300 ? 0 : 1 }));
      report(1, exited(1));
      wait(1);
    }
    expect(all('attempt').filter(({ atMs }) => atMs >= 300_000)).toHaveLength(MAX_RETRIES);
    expect(all('exit')).toMatchObject([{ code: 1 }]);
    expect(all('exit')[0]?.atMs).toBeGreaterThan(300_000 + 900_000);
  });

  it.each([
    [exited(2), exited(2), 2],
    [exited(1), exited(2), 2],
    [exited(2, TRAINED), exited(2), 2],
    [exited(2, { isSuperseded: true }), exited(75), 2],
    [exited(0), exited(0), 0],
    [exited(75, { stopReason: 'asked' }), exited(75), 0],
    [{ ...KILLED, stopReason: 'asked' }, exited(75), 1],
    [exited(130, { stopReason: 'asked' }), exited(130), 130],
  ])('never retries after %j and %j', (first, second, code) => {
    const { report, wait, all } = launcher();
    report(0, first);
    report(1, second);
    wait(100);
    expect([all('start'), all('exit')]).toMatchObject([[], [{ code }]]);
  });

  it.each([
    [true, 130],
    [false, 0],
  ])('can be stopped while it connects (by a signal: %s)', (isSignal, code) => {
    const { effects } = decide(initialLauncher(['a'], true), { kind: 'stop', reason: '', isSignal, nowMs: 0 });
    expect(effects.at(-1)).toMatchObject({ kind: 'exit', code });
  });

  it.each([75, 130])('takes exit code %i for a preemption unless somebody has asked for a stop', (code) => {
    const { report, wait, all } = launcher();
    [0, 1].forEach((rank) => report(rank, exited(code)));
    wait(5);
    expect([all('attempt').length, all('exit')]).toEqual([1, []]);
  });

  it('exits with 0 if a stop comes while it waits for the coordinator’s host, whose end another host has reported', () => {
    const { send, report, cut, all } = launcher();
    cut(0);
    report(1, exited(75, { coordinatorCode: 75 }));
    send({ kind: 'stop', reason: 'interrupted' });
    expect(all('exit')).toEqual([{ kind: 'exit', code: 0, reason: naming('stopped'), atMs: 0 }]);
  });

  it.each([
    [false, 1],
    [true, 130],
  ])('says that a stop has not reached the coordinator (forced: %s)', (isForced, code) => {
    const { send, cut, wait, all } = launcher();
    cut(0);
    send({ kind: 'stop', reason: 'interrupted' });
    if (isForced) send({ kind: 'force' });
    wait(100);
    expect(all('order')[0]).toMatchObject({ rank: 1, order: { kind: 'stop', reason: 'interrupted' } });
    expect(all('exit')).toMatchObject([{ code, abandonedRank: 0, reason: naming('not arrived') }]);
  });

  it.each([
    ['lost', 30, []],
    ['refused', 120, []],
    ['remote', 60, [{ code: 1, reason: naming('what it printed') }]],
  ] as const)('backs off from a connection that is %s to %i s, and warns once', (cause, seconds, exits) => {
    const { cut, wait, all } = launcher();
    for (let second = 0, numCut = -1; second < 1_500; second++) {
      if (all('connect').length > numCut) {
        numCut = all('connect').length;
        cut(0, cause);
      }
      wait(1);
    }
    const [beforeLast, last] = all('connect').slice(-2);
    expect((last?.atMs ?? 0) - (beforeLast?.atMs ?? 0)).toBe(1000 * seconds);
    expect([all('log'), all('exit')]).toMatchObject([[{ text: naming('what it printed') }], exits]);
  });
});

describe('a host that stays away', () => {
  function trainingJob(minWorkers: number) {
    const job = launcher();
    const shares = [0, 1].map((rank) => ({ offer: { rank } as Offer, numWorkers: 1, address: `10.0.0.${rank}` }));
    job.report(0, { ...TRAINED, shares, limits: { minWorkers, waitMs: 60_000 } });
    return job;
  }

  it.each([
    [1, [{ rank: 0, atMs: 60_000, role: { absence: { offers: [{ rank: 1 }] } } }]],
    [2, []],
  ])('is left out after --worker-wait if --min-workers=%i allows it', (minWorkers, starts) => {
    const { report, cut, wait, all } = trainingJob(minWorkers);
    cut(1);
    report(0, exited(75, TRAINED));
    wait(600);
    expect(all('start')).toMatchObject(starts);
  });

  it('loses the lead only when another host sees the run idle, and then rejoins as a follower', () => {
    const { send, report, cut, wait, all } = trainingJob(1);
    cut(0);
    report(1, exited(75));
    wait(600);
    expect(all('start')).toEqual([]);
    send({ kind: 'looked', rank: 1, seesIdleRun: true });
    wait(10);
    const leader = { rank: 1, host: '10.0.0.1' };
    report(1, { ...TRAINED, leader });
    send({ kind: 'connected', rank: 0 });
    expect(all('order')).toMatchObject([{ rank: 0, order: { kind: 'kill' } }]);
    report(0, exited(0, TRAINED));
    wait(10);
    expect(all('start')).toMatchObject([1, 0].map((rank) => ({ rank, role: { leader } })));
    expect(all('exit')).toEqual([]);
  });
});
