// The timers and clean-ups of a job's tasks. The channels are stand-ins, so that the waits pass in fake time.
import { getEventListeners } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { PassThrough } from 'node:stream';
import timers, { setImmediate as nextTurn } from 'node:timers/promises';
import { failure } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { follow, type FollowOptions } from '../../src/cluster/launchers/follower.ts';
import { acceptFollowers, redirectLatecomers } from '../../src/cluster/launchers/leader.ts';
import { fixedSecret } from '../../src/cluster/launchers/secret.ts';
import * as taskChannel from '../../src/cluster/launchers/task-channel.ts';
import * as taskConnection from '../../src/cluster/launchers/task-connection.ts';
import type { TaskMessage } from '../../src/cluster/launchers/task-messages.ts';
import { watchForStop } from '../../src/cluster/launchers/task-stop.ts';
import * as workerProcesses from '../../src/cluster/processes/worker-processes.ts';
import { offerOf } from '../support/offer.ts';

const SECRET = 'the secret of this job';
const END = { kind: 'end', code: 0, error: null, report: null } as const;
const TASK = { launcher: 'test', rank: 0, size: 2, host: '127.0.0.1', ports: [1], job: 'a' };
const caller = () => ({ signal: new AbortController().signal, handlesSignals: false, emit: vi.fn() });

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] });
  vi.spyOn(workerProcesses, 'startWorkers').mockReturnValue({ kill: vi.fn(), ended: () => Promise.resolve() } as never);
});
afterEach(() => {
  vi.restoreAllMocks().useRealTimers();
  syncBuiltinESMExports();
});

describe('a leader', () => {
  /** Returns the function by which a task connects, and the one by which the leader stops listening. */
  function listener(size = 2) {
    const stopListening = vi.fn();
    const listen = vi.spyOn(taskChannel, 'listenForTasks').mockResolvedValue(stopListening);
    const connect = async () => {
      const messages = new PassThrough({ objectMode: true });
      const channel = {
        localHost: '127.0.0.1',
        remoteHost: '127.0.0.1',
        isOverdue: true,
        send: vi.fn(),
        setTimeout: vi.fn(),
        end: vi.fn(() => messages.end()),
        close: vi.fn(() => nextTurn()),
        [Symbol.asyncIterator]: () => messages[Symbol.asyncIterator](),
      };
      const say = (message: TaskMessage): Promise<unknown> => nextTurn(messages.write(message));
      listen.mock.calls[0]?.[2](channel as never);
      await say({ kind: 'offer', offer: offerOf({ rank: 1, size, job: 'a' }) });
      return { ...channel, say };
    };
    return { connect, stopListening };
  }

  async function leader(size = 2) {
    const listening = listener(size);
    const stop = watchForStop(caller());
    const followers = await acceptFollowers({ ...TASK, size }, offerOf({ size, job: 'a' }), SECRET, stop);
    return { ...listening, ...followers, stop };
  }

  async function startedJob() {
    const job = await leader();
    const channel = await job.connect();
    await job.gather(60_000);
    const run = {
      threads: 1,
      token: null,
      hasTrained: vi.fn(() => false),
      taskTimeoutMs: vi.fn(() => 70_000),
      release: vi.fn(() => false),
    };
    job.group(undefined).startWorkers({ numWorkers: 2 } as never, { exited: vi.fn(), line: vi.fn() }, run);
    return { ...job, channel, run };
  }

  it.each([
    [600_000, 30_000],
    [10_000, 5_000],
  ])('with a timeout of %i ms names the missing tasks after %i ms', async (timeoutMs, warnedMs) => {
    const { gather } = await leader();
    const warn = vi.fn();
    const gathering = gather(timeoutMs, warn);
    vi.advanceTimersByTime(warnedMs - 1);
    expect(warn).not.toHaveBeenCalled();
    vi.advanceTimersByTime(1);
    expect(warn).toHaveBeenCalledOnce();
    vi.advanceTimersByTime(timeoutMs - warnedMs);
    await expect(gathering).rejects.toEqual(failure('CIRCLET_COORDINATOR_RENDEZVOUS'));
  });

  it.each(['has all its tasks', 'is stopped'])('keeps no timer of the rendezvous once it %s', async (outcome) => {
    const { gather, connect, stop } = await leader();
    const gathering = gather(60_000);
    if (outcome === 'is stopped') stop.request('received SIGTERM');
    else await connect();
    await gathering;
    expect(vi.getTimerCount()).toBe(0);
  });

  it('keeps no last call once it has given up', async () => {
    const { gather, connect } = await leader(3);
    const gathering = gather(60_000);
    vi.advanceTimersByTime(50_000);
    await connect();
    vi.advanceTimersByTime(10_000);
    await expect(gathering).rejects.toThrow('within 60 s');
    expect(vi.getTimerCount()).toBe(0);
  });

  it('has no timer that keeps its process alive', async () => {
    const started = [vi.spyOn(globalThis, 'setTimeout'), vi.spyOn(globalThis, 'setInterval')];
    void (await leader()).gather(60_000);
    vi.mocked(taskChannel.listenForTasks).mockClear();
    await (await startedJob()).channel.say({ kind: 'leave', rank: 1, reason: 'why' });
    const keepAlive = started.map(({ mock }) => mock.results.map(({ value }) => (value as NodeJS.Timeout).hasRef()));
    expect(keepAlive).toEqual([[false, false, false, false], [false]]);
  });

  it.each<[TaskMessage, boolean]>([
    [END, false],
    [{ kind: 'redirect', rank: 1, host: 'other' }, true],
  ])('closes its channels and its port, and after %j the port first: %s', async (last, isFirst) => {
    const { connect, close, stopListening } = await leader();
    const channel = await connect();
    const closing = close(last);
    expect([channel.close.mock.calls.length, stopListening.mock.calls.length > 0]).toEqual([1, isFirst]);
    await closing;
    expect(stopListening).toHaveBeenCalled();
  });

  it('ends the channel of a task whose place another has taken', async () => {
    const { connect } = await leader();
    const [first, second] = [await connect(), await connect()];
    expect([first.end.mock.calls.length, second.end.mock.calls.length]).toEqual([1, 0]);
  });

  it('forgets a task whose channel has ended, and waits for another', async () => {
    const { connect, gather } = await leader();
    await nextTurn((await connect()).end());
    const gathering = gather(60_000);
    vi.advanceTimersByTime(60_000);
    await expect(gathering).rejects.toEqual(failure('CIRCLET_COORDINATOR_RENDEZVOUS', ': 1.'));
  });

  it('that has handed the lead over frees its port when it is disposed of', async () => {
    const { stopListening } = listener();
    (await redirectLatecomers(TASK, { rank: 1, host: 'other' }, SECRET))[Symbol.dispose]();
    expect(stopListening).toHaveBeenCalledOnce();
  });

  it('gives both ends of a channel each new timeout of the run', async () => {
    const { channel, run } = await startedJob();
    run.taskTimeoutMs.mockReturnValue(130_000);
    vi.advanceTimersByTime(1_000);
    expect(channel.setTimeout.mock.calls).toEqual([[70_000], [130_000]]);
    vi.advanceTimersByTime(5_000);
    const sent = channel.send.mock.calls.flatMap(([{ timeoutMs }]) => (timeoutMs as number | undefined) ?? []);
    expect(sent).toEqual([70_000, 130_000]);
  });

  it('stops looking for a new timeout once the run has trained', async () => {
    (await startedJob()).run.hasTrained.mockReturnValue(true);
    vi.advanceTimersByTime(1_000);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('asks four times a second whether a task may leave, until it may', async () => {
    const { channel, run } = await startedJob();
    await channel.say({ kind: 'leave', rank: 1, reason: 'why' });
    vi.advanceTimersByTime(1_000);
    run.release.mockReturnValue(true);
    vi.advanceTimersByTime(1_000);
    expect([run.release.mock.calls.length, channel.send.mock.lastCall]).toEqual([6, [{ kind: 'left' }]]);
  });

  it('does not release the workers of a task that has taken the place of a leaver', async () => {
    const { channel, run, connect } = await startedJob();
    await channel.say({ kind: 'leave', rank: 1, reason: 'why' });
    await connect();
    vi.advanceTimersByTime(1_000);
    expect(run.release).toHaveBeenCalledOnce();
  });
});

describe('a follower', () => {
  const { prototype } = taskChannel.FollowerEnd;

  function follower(changes: Partial<FollowOptions> = {}) {
    const options = {
      ports: [1],
      offer: offerOf({ rank: 1 }),
      secret: fixedSecret(SECRET),
      timeoutMs: 20_000,
      stop: new AbortController().signal,
      reporter: { warn: vi.fn(), note: vi.fn() } as never,
      onReport: vi.fn(),
      ...changes,
    };
    return follow({ rank: 0, host: '127.0.0.1' }, options);
  }

  /** The leader never answers. Each attempt takes 250 ms. */
  function absentLeader() {
    const open = vi.spyOn(prototype, 'open').mockImplementation(() => {
      vi.advanceTimersByTime(250);
      return Promise.reject(new Error('refused'));
    });
    vi.spyOn(timers, 'setTimeout').mockImplementation((ms = 0) => Promise.resolve(void vi.advanceTimersByTime(ms)));
    syncBuiltinESMExports();
    return open;
  }

  function leaderThatSays(...messages: object[]): void {
    vi.spyOn(prototype, 'open').mockImplementation(function (this: taskChannel.FollowerEnd) {
      for (const message of messages) this.receive(message as never);
      return Promise.resolve(this);
    });
    vi.spyOn(prototype, 'close').mockResolvedValue();
  }

  it('pauses for 250 ms after it has tried all ports', async () => {
    const open = absentLeader();
    await expect(follower({ ports: [1, 2], timeoutMs: 7_500 })).rejects.toThrow('has not reached');
    expect(open).toHaveBeenCalledTimes(21);
  });

  it('says once, after 15 s, why it is still waiting', async () => {
    absentLeader();
    const warnedMs: number[] = [];
    const reporter = { warn: () => warnedMs.push(performance.now()) } as never;
    await expect(follower({ reporter })).rejects.toThrow('has not reached');
    expect(warnedMs).toEqual([15_250]);
  });

  it('cancels its attempt and makes no other when it is stopped', async () => {
    const [open, stop] = [absentLeader(), new AbortController()];
    const following = follower({ stop: stop.signal });
    stop.abort();
    expect([await following, open.mock.calls]).toMatchObject([75, [[{ aborted: true }]]]);
  });

  it('takes the timeout that its leader sends', async () => {
    leaderThatSays({ kind: 'timeout', timeoutMs: 70_000 }, END);
    const setTimeout = vi.spyOn(prototype, 'setTimeout');
    await follower();
    expect(setTimeout.mock.calls).toEqual([[70_000]]);
  });

  it('closes its channel and stops listening for a stop when the job fails', async () => {
    leaderThatSays({ ...END, code: 1, error: 'no data' });
    const { signal } = new AbortController();
    await expect(follower({ stop: signal })).rejects.toThrow('no data');
    expect([vi.mocked(prototype).close.mock.calls.length, getEventListeners(signal, 'abort')]).toEqual([1, []]);
  });

  it('closes the connection with which it tests for NAT', async () => {
    const socket = { destroy: vi.fn() };
    vi.spyOn(taskConnection, 'taskDialer').mockReturnValue(() => Promise.resolve(socket as never));
    const workers = { numWorkers: 1, coordinatorAddress: 'tcp://127.0.0.1:1' };
    leaderThatSays({ kind: 'start', workers, token: null, leaderHost: 'inner' }, END);
    await follower();
    await expect.poll(() => socket.destroy, { interval: 2 }).toHaveBeenCalledOnce();
  });
});

describe('the watch for a stop', () => {
  it('leaves no listener behind', () => {
    const { signal } = new AbortController();
    const numListeners = (): number[] => [process.listenerCount('SIGTERM'), getEventListeners(signal, 'abort').length];
    const before = numListeners();
    const stop = watchForStop({ ...caller(), signal, handlesSignals: true });
    expect(numListeners()).toEqual(before.map((count) => count + 1));
    stop[Symbol.dispose]();
    expect(numListeners()).toEqual(before);
  });

  it('tells a coordinator that has unsubscribed of no request', () => {
    using stop = watchForStop(caller());
    const handlers = { first: vi.fn(), second: vi.fn() };
    stop.subscribe(handlers)();
    stop.request('received SIGTERM');
    expect(handlers.first).not.toHaveBeenCalled();
  });
});
