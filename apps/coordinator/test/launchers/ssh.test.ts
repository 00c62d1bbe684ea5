import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { naming, usageError } from '../../../../vitest.matchers.ts';
import { overruledFlagsWarning } from '../../src/cluster/launchers/overruled-flags.ts';
import { hostsOf } from '../../src/cluster/launchers/ssh/host-list.ts';
import type { Order, TaskState } from '../../src/cluster/launchers/ssh/messages.ts';
import { MAX_JOB_RESTARTS, MAX_TASK_RESTARTS, supervise } from '../../src/cluster/launchers/ssh/supervise.ts';

describe('--hostfile', () => {
  function hostsIn(text: string | Buffer, notes: string[] = []): string[] {
    const folder = mkdtempSync(join(tmpdir(), 'circlet-hosts-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, 'hosts'), text);
    return hostsOf({ hostfile: join(folder, 'hosts') }, (note) => notes.push(note));
  }

  it.each([
    ['a\nb', 0],
    ['\ufeff# nodes\r\n\r\n  a\t# first\r\nb\r\n', 0],
    [Buffer.from('\ufeffa\r\nb\r\n', 'utf16le'), 0],
    ['a slots=8 max_slots=8\nb slots = 4 max-slots=4\n', 1],
    ['a:8\nb:8\n', 1],
    ['a\na\nb\nb\n', 1],
  ])('reads %j, and says so if it has slots', (text, numNotes) => {
    const notes: string[] = [];
    expect(hostsIn(text, notes)).toEqual(['a', 'b']);
    expect(notes).toHaveLength(numNotes);
  });

  it('keeps users and IPv6 addresses', () => {
    expect(hostsIn('me@a\nb user=me\nfd00::1\n')).toEqual(['me@a', 'me@b', 'fd00::1']);
  });

  it.each([
    ['# none\n', 'no host'],
    ['a\n-oProxyCommand=x\n', 'line 2'],
    ['a b\n', "'b'"],
    ['a port=2222\n', '.ssh/config'],
  ])('refuses %j', (text, named) => {
    expect(() => hostsIn(text)).toThrow(usageError(named));
  });
});

it('names the flags of a task that the leader overrules', () => {
  const leader = { rank: 0, options: { nodeRank: 0, lr: '0.1', runDir: 'one', set: ['a=1'], seed: '1' } };
  const task = { rank: 1, host: 'b', options: { nodeRank: 1, lr: '0.2', runDir: 'two', set: ['a=1'] } };
  expect(overruledFlagsWarning(task, leader)).toEqual(naming('on b', ': --lr, --run-dir.'));
  expect(overruledFlagsWarning({ ...task, options: { nodeRank: 1, set: ['a=1'] } }, leader)).toBe(null);
});

describe('the launcher', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  const KILLED = { end: { code: null } };
  const exited = (code: number, more: TaskState = {}): TaskState => ({ end: { code }, ...more });
  const wait = (seconds: number) => vi.advanceTimersByTimeAsync(1000 * seconds);

  function job() {
    const hostNamed = (target: string) => {
      const orders: Order[] = [];
      const state: TaskState = {};
      return { target, state, isConnected: true, orders, order: orders.push.bind(orders), start() {}, close() {} };
    };
    const hosts = [hostNamed('a'), hostNamed('b')] as const;
    const stop = new AbortController();
    const seen = { starts: [] as string[], code: null as number | null };
    void supervise({
      hosts,
      beginAttempt: (runDir) => (rank, leader) => {
        const host = hosts[rank as 0 | 1];
        host.state = { leader };
        seen.starts.push([host.target, runDir, leader?.host].filter(Boolean).join(' '));
      },
      stopCommand: () => '',
      logFile: () => '',
      stop: stop.signal,
      log: { note() {}, warn() {} },
    }).then((code) => (seen.code = code));
    seen.starts.length = 0;
    return { a: hosts[0], b: hosts[1], stop, seen };
  }

  it('restarts a task only while its coordinator answers, and a bounded number of times', async () => {
    const { a, b, seen } = job();
    [a.isConnected, b.state] = [false, KILLED];
    await wait(600);
    expect(seen.starts).toEqual([]);
    a.isConnected = true;
    for (let count = 0; count < 2 * MAX_TASK_RESTARTS; count++) await wait(5).then(() => (b.state = KILLED));
    expect(seen).toEqual({ starts: Array(MAX_TASK_RESTARTS).fill('b'), code: null });
    a.state = exited(0);
    await wait(1);
    expect(seen.code).toBe(0);
  });

  it('restarts task 0 as a follower if another task leads', async () => {
    const { a, seen } = job();
    a.state = { ...KILLED, leader: { rank: 1, host: 'to b' } };
    await wait(5);
    expect(seen.starts).toEqual(['a to b']);
  });

  it('restarts the job in its folder only once a silent host has reported the end of its task', async () => {
    const { a, b, seen } = job();
    [a.state, b.isConnected] = [{ ...KILLED, runDir: 'run' }, false];
    await wait(600);
    expect([seen.starts, b.orders]).toEqual([[], [{ kill: true }]]);
    [b.state, b.isConnected] = [exited(75), true];
    await wait(1);
    expect(seen.starts).toEqual(['a run', 'b run']);
    for (let count = 0; count < 10; count++) await wait(1).then(() => (a.state = b.state = exited(1)));
    expect([seen.starts.length, seen.code]).toEqual([2 * MAX_JOB_RESTARTS, 1]);
  });

  it.each([
    [exited(2), exited(2), 2],
    [exited(1), exited(2), 2],
    [exited(75, { isStopped: true }), exited(75), 0],
    [KILLED, exited(75, { isStopped: true }), 1],
    [exited(130), exited(75), 130],
  ])('never retries after %j and %j', async (first, second, code) => {
    const { a, b, seen } = job();
    [a.state, b.state] = [first, second];
    await wait(600);
    expect(seen).toEqual({ starts: [], code });
  });

  it('leaves out a task that was refused, and does not wait for a silent host after the end', async () => {
    const { a, b, seen } = job();
    b.state = exited(2);
    await wait(600);
    [a.state, b.state, b.isConnected] = [exited(0), {}, false];
    await wait(1);
    expect(seen).toEqual({ starts: [], code: 0 });
  });

  it('passes a stop to all hosts, and fails if it cannot reach the coordinator', async () => {
    const { a, b, stop, seen } = job();
    a.isConnected = false;
    stop.abort('interrupted');
    await wait(600);
    expect([a.orders, b.orders, seen.code]).toEqual([[{ stop: 'interrupted' }], [{ stop: 'interrupted' }], 1]);
  });
});
