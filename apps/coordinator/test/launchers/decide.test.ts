import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import type { Disconnection } from '../../src/cluster/launchers/ssh/connection.ts';
import { decide, MAX_RETRIES } from '../../src/cluster/launchers/ssh/decide.ts';
import { initialLauncher } from '../../src/cluster/launchers/ssh/launcher-state.ts';
import type { TaskState } from '../../src/cluster/launchers/ssh/messages.ts';
import { exited, KILLED, launcher, opened, TRAINED } from '../support/launcher.ts';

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

describe('the start of a job', () => {
  it('connects to each host once, and starts the tasks when all answer', () => {
    const { send, wait, all } = launcher({ isConnected: false });
    send({ kind: 'connected', rank: 0 });
    wait(5);
    expect([all('connect'), all('start')]).toMatchObject([[{ rank: 1, number: 0 }], []]);
    send({ kind: 'connected', rank: 1 });
    const role = { leader: undefined, absence: undefined, needs: 'nothing', hadRun: false };
    expect(all('start')).toEqual([0, 1].map((rank) => ({ kind: 'start', rank, number: 1, role, atMs: 5_000 })));
    expect(all('log')).toEqual([]);
  });

  it('is called off by a stop, without an order to any host', () => {
    const { send, all } = launcher({ isConnected: false });
    send({ kind: 'connected', rank: 0 });
    send({ kind: 'stop', reason: 'asked' });
    expect([all('order'), all('exit')]).toMatchObject([[], [{ code: 0 }]]);
  });

  it('takes a second Ctrl-C for a signal', () => {
    const { send, all } = launcher({ isConnected: false });
    send({ kind: 'force' });
    expect([all('log'), all('connect'), all('exit')]).toMatchObject([
      [{ text: naming('interrupted') }],
      [],
      [{ code: 130 }],
    ]);
  });
});

describe('a lost connection', () => {
  it('is tried again after 3, 6 and 12 s, with what is known of the task, and is reported when its cause changes', () => {
    const { send, report, cut, wait, all, times } = launcher();
    report(1, TRAINED);
    for (const [cause, seconds] of [
      ['lost', 3],
      ['lost', 6],
      ['refused', 20],
    ] as const) {
      cut(1, cause);
      wait(seconds);
    }
    send({ kind: 'connected', rank: 1 });
    expect(times('connect')).toEqual([3, 9, 21]);
    expect(all('connect')[0]).toMatchObject({ rank: 1, number: 1, known: TRAINED });
    expect(all('log')).toMatchObject([
      { level: 'warn', text: naming('b', 'lost') },
      { level: 'warn', text: naming('b', 'refuses') },
      { level: 'note', text: naming('b', 'back') },
    ]);
  });

  it.each<[string, number, Disconnection['cause'][], TaskState, boolean]>([
    ['21 times in a row on the coordinator’s host', 0, remote(21), {}, true],
    ['20 times', 0, remote(20), {}, false],
    ['21 times, but not in a row', 0, [...remote(20), 'lost', 'remote'], {}, false],
    ['on another host while the job trains', 1, remote(21), {}, false],
    ['on a host that the restart needs', 1, remote(21), exited(1), true],
    ['on a host that the restart can do without', 1, remote(21), exited(1, opened(2, 1)), false],
  ])('ends the launcher only if it must when Circlet fails %s', (_where, rank, causes, coordinator, givesUp) => {
    const { report, cut, all } = launcher();
    report(0, coordinator);
    for (const cause of causes) cut(rank, cause);
    expect(all('exit')).toMatchObject(givesUp ? [{ code: 1, reason: naming('ab'[rank]!, 'what it printed') }] : []);
  });
});

describe('a task that ends while its coordinator runs', () => {
  it.each<[string, (job: ReturnType<typeof launcher>) => void, TaskState, number[]]>([
    ['it was killed', () => undefined, KILLED, [3]],
    ['it was refused before the first step', () => undefined, exited(2), []],
    ['it was refused later, as for a missing mount', ({ report }) => report(0, TRAINED), exited(2), [3]],
    ['the job is being stopped', ({ send }) => send({ kind: 'stop', reason: 'asked' }), KILLED, []],
    ['its host is away', ({ cut }) => cut(1), KILLED, []],
  ])('is restarted only if that can help: %s', (_when, before, task, seconds) => {
    const job = launcher();
    before(job);
    job.report(1, task);
    job.wait(30);
    expect(job.times('start')).toEqual(seconds);
  });

  it.each([
    [599, 6],
    [600, 3],
  ])('waits less again once it has run for ten minutes: after %i s for %i s', (lifetime, delay) => {
    const { report, wait, times, all } = launcher();
    report(1, KILLED);
    wait(3 + lifetime);
    report(1, KILLED);
    wait(10);
    expect(times('start')).toEqual([3, 3 + lifetime + delay]);
    expect(all('log')[0]).toMatchObject({ level: 'warn', text: naming('Task 1 on b', 'killed') });
  });

  it('is not taken for ended again when a report of its earlier start comes late', () => {
    const { send, report, wait, all } = launcher();
    report(1, KILLED);
    wait(3);
    send({ kind: 'reported', rank: 1, number: 1, task: KILLED });
    wait(30);
    expect(all('start')).toMatchObject([{ rank: 1, number: 2 }]);
  });

  it('finds the coordinator by its own record first, unless that is out of date', () => {
    const { report, wait, all } = launcher({ numHosts: 4 });
    report(0, { leader: { rank: 1, host: 'as a sees b' } });
    report(2, { ...KILLED, leader: { rank: 1, host: 'as c sees b' } });
    report(3, { ...KILLED, leader: { rank: 0, host: 'a' } });
    wait(3);
    expect(all('start').map(({ role }) => role.leader?.host)).toEqual(['as c sees b', 'as a sees b']);
  });
});

describe('a job whose coordinator has ended', () => {
  it('restarts after 3, 6 and 12 s, and says so once for each restart', () => {
    const { endAll, wait, times, all } = launcher();
    for (const seconds of [3, 6, 12]) {
      endAll(exited(1));
      wait(seconds);
    }
    expect(times('attempt')).toEqual([3, 9, 21]);
    expect(all('log').slice(2, 4)).toMatchObject([
      { level: 'warn', text: naming('on a', 'code 1', 6) },
      { level: 'note', text: naming(`2 of at most ${MAX_RETRIES}`) },
    ]);
    expect(all('log')).toHaveLength(6);
  });

  it('kills the tasks that remain after 15 s, but not the coordinator’s, which may be closing its files', () => {
    const { report, wait, all } = launcher({ numHosts: 3 });
    wait(20);
    report(1, exited(1, { coordinatorCode: 1 }));
    wait(30);
    expect(all('order')).toEqual([{ kind: 'order', rank: 2, order: { kind: 'kill' }, atMs: 35_000 }]);
    expect(all('start')).toEqual([]);
  });

  it('has ended in order if any task exits with 0, and the launcher waits for the hosts that answer', () => {
    const { report, cut, wait, all, times } = launcher({ numHosts: 3 });
    cut(2);
    report(1, exited(0));
    wait(2);
    report(0, KILLED);
    expect([all('exit'), times('exit')]).toMatchObject([[{ code: 0, reason: naming('in order') }], [2]]);
    expect(all('log').slice(1)).toMatchObject([{ level: 'warn', text: naming('c has not reported') }]);
  });

  it('is stopped on all hosts if one finds that another job has resumed the run', () => {
    const { report, endAll, all } = launcher();
    report(1, { isSuperseded: true });
    expect(all('order')).toMatchObject(
      [0, 1].map((rank) => ({ rank, order: { kind: 'stop', reason: naming('another job') } })),
    );
    endAll(exited(75, { isSuperseded: true }));
    expect(all('exit')).toMatchObject([{ code: 2, reason: naming('another job') }]);
  });

  it.each([
    ['the coordinator before its first step', exited(2), exited(1)],
    ['another task', exited(1, TRAINED), exited(2)],
  ])('restarts a command that has trained before, although exit code 2 comes from %s', (_who, first, second) => {
    const { report, endAll, wait, all } = launcher();
    endAll(exited(1, TRAINED));
    wait(3);
    report(1, second);
    report(0, first);
    wait(6);
    expect([all('attempt').length, all('exit')]).toEqual([2, []]);
  });

  it.each<[string, TaskState, TaskState, string]>([
    ['nothing was saved', exited(1, TRAINED), KILLED, 'nothing'],
    ['step 0 was saved', exited(1, { savedStep: 0 }), KILLED, 'checkpoint'],
    ['the coordinator’s records are lost', { ...KILLED, isIncomplete: true }, KILLED, 'folder'],
    ['they are lost after a checkpoint', { ...KILLED, isIncomplete: true, savedStep: 5 }, KILLED, 'checkpoint'],
    ['another task’s records are lost', KILLED, { ...KILLED, isIncomplete: true }, 'nothing'],
  ])('never lets the restart begin from nothing if there may be a checkpoint: %s', (_when, first, second, needs) => {
    const { report, wait, all } = launcher();
    report(0, first);
    report(1, second);
    wait(3);
    expect(all('start')).toMatchObject(Array(2).fill({ role: { needs } }));
  });

  it.each([
    ['has opened the folder', { runDir: 'run' }, 'nothing'],
    ['has not', {}, 'folder'],
  ])('asks for the folder until a coordinator has found it: the next one %s', (_what, task, needs) => {
    const { endAll, wait, all } = launcher();
    endAll({ ...KILLED, isIncomplete: true });
    wait(3);
    endAll(exited(1, task));
    wait(6);
    expect(all('start').at(-1)).toMatchObject({ number: 3, role: { needs } });
  });

  it.each<[string, TaskState, TaskState, object[]]>([
    ['is lost with its host’s records', {}, { isIncomplete: true }, [{ code: 1, reason: naming('lost the name') }]],
    ['was heard before they were lost', { runDir: 'run' }, { isIncomplete: true }, []],
    ['was never chosen', {}, {}, []],
    ['would have been heard from the task, which outlived its records', { isIncomplete: true }, {}, []],
  ])('gives up on a folder that the user has not named only if its name %s', (_what, before, last, exits) => {
    const { report, endAll, wait, all } = launcher({ isRunNamed: false });
    report(0, before);
    endAll({ ...KILLED, ...last });
    wait(3);
    expect([all('exit'), all('attempt').length]).toMatchObject([exits, 1 - exits.length]);
  });

  it('announces the run again only when it has moved to another host', () => {
    const { report, endAll, wait, all } = launcher();
    for (const rank of [0, 0, 1]) {
      report(rank, TRAINED);
      report(rank, TRAINED);
      endAll(KILLED);
      wait(20);
    }
    expect(all('announce')).toMatchObject([{ rank: 0 }, { rank: 1 }]);
  });
});

describe('a stop', () => {
  const STOP = { kind: 'stop', reason: 'asked' } as const;

  it('reaches each task once, with its first reason, and again through a new connection', () => {
    const { send, cut, wait, all } = launcher();
    send(STOP);
    send({ kind: 'stop', reason: 'again' });
    cut(1);
    wait(100);
    send({ kind: 'connected', rank: 1 });
    expect(all('order')).toMatchObject([0, 1, 1].map((rank) => ({ rank, order: STOP })));
    expect(all('log')[0]).toMatchObject({ level: 'note', text: naming(/\(asked\)\.$/) });
    expect(all('exit')).toEqual([]);
  });

  it.each([
    ['before', 20, 0, 80],
    ['after', 0, 20, 80],
  ])('waits a minute for a coordinator’s host that fell silent %s it', (_when, secondsBefore, secondsAfter, end) => {
    const { send, cut, wait, times } = launcher();
    if (secondsBefore > 0) cut(0);
    wait(secondsBefore);
    send(STOP);
    wait(secondsAfter);
    if (secondsAfter > 0) cut(0);
    wait(100);
    expect(times('exit')).toEqual([end]);
  });

  it('tries a silent coordinator’s host at once, and says for how long', () => {
    const { send, cut, wait, all, times } = launcher();
    cut(0);
    wait(1);
    send(STOP);
    expect([times('connect'), all('log')[1]]).toMatchObject([[1], { text: naming('60 s', 'for a') }]);
  });

  it.each([
    ['has saved', exited(0), 0, 'on request'],
    ['has failed', exited(1), 1, 'code 1'],
  ])('ends the launcher with the result of a coordinator that %s', (_what, task, code, reason) => {
    const { send, endAll, all } = launcher();
    send(STOP);
    endAll(task);
    expect([all('exit'), all('log')]).toMatchObject([[{ code, reason: naming(reason) }], [{ level: 'note' }]]);
  });

  it('is no failure between two attempts, when there is nothing to save and nobody to wait for', () => {
    const { send, cut, endAll, all } = launcher();
    endAll(exited(1));
    cut(0);
    send(STOP);
    expect([all('exit'), all('log').at(-1)]).toMatchObject([[{ code: 0 }], { text: naming(/\(asked\)\.$/) }]);
  });

  it.each([
    ['have all ended', [0, 1], 10, 'at once'],
    ['have ended, apart from one', [0], 15, 'at once'],
    ['do not end', [], 15, 'not arrived'],
  ])('is forced by a second Ctrl-C, after which tasks that %s have 5 s', (_what, ranks, end, reason) => {
    const { send, report, wait, all, times } = launcher();
    send(STOP);
    wait(10);
    send({ kind: 'force' });
    for (const rank of ranks) report(rank, KILLED);
    wait(2);
    send({ kind: 'force' });
    wait(10);
    expect(all('order').slice(2)).toMatchObject(Array(2).fill({ order: { kind: 'stop', reason: 'force' } }));
    expect([all('exit'), times('exit')]).toMatchObject([[{ code: 130, reason: naming(reason) }], [end]]);
  });
});

function remote(count: number): 'remote'[] {
  return Array<'remote'>(count).fill('remote');
}
