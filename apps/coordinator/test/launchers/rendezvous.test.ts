import { Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import os, { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FIREWALL_ADVICE } from '@circlet/common/internal';
import { failure, naming, usageError } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { follow } from '../../src/cluster/launchers/follower.ts';
import { acceptFollowers, type Followers, redirectLatecomers } from '../../src/cluster/launchers/leader.ts';
import type { Offer } from '../../src/cluster/job/offer.ts';
import { fixedSecret, sharedSecret, takeSecret } from '../../src/cluster/launchers/secret.ts';
import { FollowerEnd } from '../../src/cluster/launchers/task-channel.ts';
import { taskDialer } from '../../src/cluster/launchers/task-connection.ts';
import { watchForStop } from '../../src/cluster/launchers/task-stop.ts';
import { exitCodeOf } from '../../src/errors.ts';
import type { Absence } from '../../src/cluster/launchers/placement.ts';
import { eventReporter } from '../../src/cluster/output/json-reporter.ts';
import * as workerProcesses from '../../src/cluster/processes/worker-processes.ts';
import { offerOf } from '../support/offer.ts';

const SECRET = 'the secret of this job';
/** It only ends a test that hangs. */
const PATIENCE_MS = 120_000;
const WAIT = { timeout: PATIENCE_MS / 2, interval: 5 };
const END = { kind: 'end', code: 0, error: null, report: null } as const;

const refusal = (reason: string) => failure('CIRCLET_COORDINATOR_RENDEZVOUS', reason);

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

function connectToTask(port: number): Promise<FollowerEnd> {
  return new FollowerEnd('127.0.0.1', taskDialer(port, SECRET)).open(new AbortController().signal);
}

async function leader(port: number | number[], size = 2, own: Partial<Offer> = {}, minSize = size, absence?: Absence) {
  const stop = watchForStop({ signal: new AbortController().signal, handlesSignals: false, emit: () => undefined });
  const task = {
    launcher: 'test',
    rank: 0,
    size,
    minSize,
    host: '127.0.0.1',
    ports: [port].flat(),
    job: own.job ?? 'a',
    ...(absence && { absence }),
  };
  const followers = await acceptFollowers(task, offerOf({ size, job: 'a', ...own }), SECRET, stop, 1);
  onTestFinished(() => followers.close(END));
  return { ...followers, stop };
}

function follower(
  port: number | number[],
  offer: Partial<Offer>,
  more: Partial<Parameters<typeof follow>[1]> = {},
  host = '127.0.0.1',
): Promise<unknown> {
  const options = {
    ...{
      ports: [port].flat(),
      offer: offerOf({ rank: 1, job: 'a', ...offer }),
      secret: fixedSecret(SECRET),
      timeoutMs: PATIENCE_MS,
    },
    ...{
      stop: new AbortController().signal,
      reporter: eventReporter(() => undefined, Date.now),
      onReport: () => undefined,
    },
  };
  return follow({ rank: 0, host }, { ...options, ...more }).catch((error: unknown) => error);
}

describe('the rendezvous', () => {
  it('gathers tasks that start in any order, and gives all the exit code', async () => {
    const port = await freePort();
    const early = follower(port, { rank: 2, size: 3 });
    const followers = await leader(port, 3);
    const late = follower(port, { rank: 1, size: 3 });
    expect((await followers.gather(PATIENCE_MS))?.map(({ rank }) => rank)).toEqual([0, 1, 2]);
    await followers.close({ ...END, code: 75 });
    expect([await early, await late]).toEqual([75, 75]);
  });

  it('warns of missing tasks, with the firewall and the doctor, and then waits on', async () => {
    const port = await freePort();
    const stop = watchForStop({ signal: new AbortController().signal, handlesSignals: false, emit: () => undefined });
    const task = { launcher: 'test', rank: 0, size: 2, host: 'node1', ports: [port], job: 'a' };
    const offer = offerOf({ job: 'a', options: { portRange: '20000-20019' } });
    const followers = await acceptFollowers(task, offer, SECRET, stop, 1);
    onTestFinished(() => followers.close(END));
    const warnings: string[] = [];
    const onWarning = (text: string): void => {
      warnings.push(text);
      void follower(port, {});
    };
    expect(await followers.gather(PATIENCE_MS, onWarning)).toHaveLength(2);
    expect(warnings).toEqual([naming('firewall', 'doctor --peer=tcp://node1:20019 --port-range=20000-20019')]);
  });

  it('gives up on a leader that is late with a code that is retried', async () => {
    const error = await follower(await freePort(), {}, { timeoutMs: 0 });
    expect(error).toEqual(failure('CIRCLET_COORDINATOR_RENDEZVOUS', 'ECONNREFUSED', 'firewall'));
    expect(exitCodeOf(error)).toBe(1);
  });

  it('names the doctor that tests the way to a leader on another host', async () => {
    // Without a secret, the task does not try to connect.
    const secret = { ...fixedSecret(SECRET), read: () => null };
    expect(await follower(1, {}, { secret, timeoutMs: 0 }, 'node1')).toEqual(refusal('doctor --peer=tcp://node1:'));
  });

  it('redirects a restarted task to the leader, but not the task of another job', async () => {
    const port = await freePort();
    const task = { launcher: 'test', rank: 0, size: 3, host: '127.0.0.1', ports: [port], job: 'a' };
    using _redirect = await redirectLatecomers(task, { rank: 2, host: 'other' }, SECRET);
    expect(await follower(port, { size: 3 })).toEqual({ rank: 2, host: 'other' });
    expect(await follower(port, { job: 'b' }, { timeoutMs: 0 })).toEqual(refusal('another job'));
  });

  it.each([
    { job: 'b', jobByFolder: 'x' },
    { job: 'a', jobByFolder: 'y' },
  ])('admits a task with the same folder or the same spelling, and names one with neither: %o', async (ids) => {
    const port = await freePort();
    const followers = await leader(port, 2, { jobByFolder: 'x' });
    const other = { job: 'b', jobByFolder: 'y', host: 'stray' };
    expect(await follower(port, other, { timeoutMs: 0 })).toEqual(refusal('another job'));
    await expect(followers.gather(1)).rejects.toEqual(refusal('stray'));
    void follower(port, ids);
    expect(await followers.gather(PATIENCE_MS)).toHaveLength(2);
  });

  it('admits no task with another secret, and names the tasks that are missing', async () => {
    const port = await freePort();
    const followers = await leader(port);
    const secret = fixedSecret('the secret of another job');
    expect(await follower(port, {}, { secret, timeoutMs: 0 })).toEqual(refusal('CIRCLET_SECRET'));
    await expect(followers.gather(1)).rejects.toEqual(failure('CIRCLET_COORDINATOR_RENDEZVOUS', ': 1.'));
  });

  it.each(['aAbB', 'ABab', 'ABba', 'abAB', 'aBbA', 'BAab'])(
    'keeps two jobs with one secret and the same ports apart, if leaders and followers start as %s',
    async (order) => {
      const ports = [await freePort(), await freePort(), await freePort()];
      const [leaders, exits] = [new Map<string, Followers>(), new Map<string, Promise<unknown>>()];
      for (const letter of order) {
        const job = letter.toLowerCase();
        if (letter === job) leaders.set(job, await leader(ports, 2, { job }));
        else exits.set(job, follower(ports, { job, host: `host of ${job}` }));
      }
      for (const [job, followers] of leaders)
        expect((await followers.gather(PATIENCE_MS))?.[1]?.host).toBe(`host of ${job}`);
      await leaders.get('a')?.close({ ...END, code: 0 });
      await leaders.get('b')?.close({ ...END, code: 75 });
      expect([await exits.get('a'), await exits.get('b')]).toEqual([0, 75]);
    },
  );

  it('ignores the stop of a task that it has refused', async () => {
    const port = await freePort();
    const followers = await leader(port);
    const channel = await connectToTask(port);
    channel.send({ kind: 'offer', offer: offerOf({ rank: 1, job: 'b' }) });
    channel.send({ kind: 'stop', reason: 'received SIGTERM' });
    for await (const message of channel) expect(message.kind).toBe('refused');
    void follower(port, {});
    expect(await followers.gather(PATIENCE_MS)).toHaveLength(2);
  });

  it.each([
    ['a stop that a person has asked for', { kind: 'stop', reason: 'why', isAsked: true }, 'why', true],
    ['a preemption', { kind: 'stop', reason: 'why' }, 'why', false],
    ['a task that leaves before the workers have started', { kind: 'leave', reason: 'why' }, 'why', false],
    ['any other message', { kind: 'timeout', timeoutMs: 1, isAsked: true }, undefined, false],
  ])('passes on from a task of the job only what ends it: %s', async (_what, message, reason, isAsked) => {
    const port = await freePort();
    const { stop } = await leader(port);
    const channel = await connectToTask(port);
    channel.send({ kind: 'offer', offer: offerOf({ rank: 1, job: 'a' }) });
    channel.send(message as never);
    // This stop shows that the leader has read the message. Only the first reason counts.
    channel.send({ kind: 'stop', reason: 'the last message' });
    await expect.poll(() => stop.signal.aborted, { interval: 2 }).toBe(true);
    expect([stop.signal.reason, stop.isAsked]).toEqual([reason ?? 'the last message', isAsked]);
    await channel.close();
  });

  it('lets a task leave during training without ending the job', async () => {
    const port = await freePort();
    const followers = await leader(port);
    const channel = await connectToTask(port);
    channel.send({ kind: 'offer', offer: offerOf({ rank: 1, job: 'a' }) });
    await followers.gather(PATIENCE_MS);
    const release = vi.fn(() => true);
    const run = { threads: 1, token: null, hasTrained: () => true, taskTimeoutMs: () => PATIENCE_MS, release };
    // The leader's own task gets no worker, so that no process starts.
    const group = followers.group(undefined);
    Object.assign(group.own, { numWorkers: 0 });
    group.startWorkers({ numWorkers: 2 } as never, { exited() {}, line() {} }, run);
    channel.send({ kind: 'leave', rank: 1, reason: 'why' });
    await expect.poll(() => release.mock.calls, { interval: 2 }).toEqual([[[1], 'why']]);
    expect(followers.stop.signal.aborted).toBe(false);
    await channel.close();
  });

  it('refuses a task while the job ends, so that it joins the next one', async () => {
    const port = await freePort();
    (await leader(port)).stop.request('received SIGTERM');
    expect(await follower(port, {}, { timeoutMs: 0 })).toEqual(refusal('is ending'));
  });

  it('hangs up on a connection that does not begin with an offer, or tells it of no leader', async () => {
    const [ofLeader, ofFormer] = [await freePort(), await freePort()];
    const { stop } = await leader(ofLeader);
    const task = { launcher: 'test', rank: 0, size: 3, host: '127.0.0.1', ports: [ofFormer], job: 'a' };
    using _redirect = await redirectLatecomers(task, { rank: 2, host: 'other' }, SECRET);
    const answers = [];
    for (const port of [ofLeader, ofFormer]) {
      const channel = await connectToTask(port);
      channel.send({ kind: 'stop', reason: 'a stranger' });
      for await (const { kind } of channel) answers.push(kind);
    }
    expect([answers, stop.signal.aborted]).toEqual([['refused'], false]);
  });

  it('gives the place of a task to another only when its connection has ended', async () => {
    const port = await freePort();
    const followers = await leader(port);
    const first = await connectToTask(port);
    first.send({ kind: 'offer', offer: offerOf({ rank: 1, job: 'a', host: 'first' }) });
    await followers.gather(PATIENCE_MS);
    expect(await follower(port, {}, { timeoutMs: 0 })).toEqual(refusal('already has a task 1, on first'));
    await first.close();
    // Only a task that is let in has its release compared.
    expect(await follower(port, { version: '2.0.0' })).toEqual(usageError('2.0.0'));
  });

  it.each([
    [{ version: '2.0.0' }, '2.0.0'],
    [{ version: '0.1.0', job: undefined as never }, '0.1.0'],
    [{ size: 4 }, '--nodes'],
  ])('ends the job for a task with %j', async (offer, named) => {
    const port = await freePort();
    const followers = await leader(port);
    void follower(port, offer);
    await expect(followers.gather(PATIENCE_MS)).rejects.toEqual(usageError('Task 1', named));
  });

  it.each([
    [{}, { problem: 'no GPU' }, 'NODE_FAULT'],
    [{ problem: 'no GPU' }, { problem: 'no GPU' }, 'USAGE'],
    [{ problem: 'no index', isNodeFault: true }, { problem: 'no index', isNodeFault: true }, 'NODE_FAULT'],
    [{ hasData: true }, { hasData: false }, 'NODE_FAULT'],
  ])('tells a fault of a node from a wrong command, for %j and %j', async (own, other, kind) => {
    const port = await freePort();
    const followers = await leader(port, 2, own);
    void follower(port, other);
    await expect(followers.gather(PATIENCE_MS)).rejects.toMatchObject({ code: `CIRCLET_COORDINATOR_${kind}` });
  });

  it('starts an elastic job with its fewest tasks when the others are late', async () => {
    const port = await freePort();
    const followers = await leader(port, 4, {}, 2);
    void follower(port, { rank: 3, size: 4 });
    expect((await followers.gather(PATIENCE_MS))?.map(({ rank }) => rank)).toEqual([0, 3]);
    expect(followers.group(undefined)).toMatchObject({ numTasks: 2, numWorkers: 2 });
  });

  it('does not wait for the tasks of hosts that the job has restarted without', async () => {
    const absence = { offers: [offerOf({ rank: 1, size: 2 })], ownAddress: '127.0.0.1' };
    const followers = await leader(await freePort(), 2, {}, 2, absence);
    expect(await new Promise((resolve) => void followers.gather(PATIENCE_MS, resolve).then(resolve))).toMatchObject([
      { rank: 0 },
    ]);
    expect(followers.group(undefined)).toMatchObject({ numTasks: 2, absentWorkers: ['a'] });
  });

  it('ends when a task is stopped before all have connected', async () => {
    const port = await freePort();
    const followers = await leader(port, 3);
    const stop = new AbortController();
    // The task has read the secret, so it is about to connect.
    const secret = {
      ...fixedSecret(SECRET),
      read: () => {
        setTimeout(() => stop.abort('received SIGTERM'), 200);
        return SECRET;
      },
    };
    const stopped = follower(port, { size: 3 }, { stop: stop.signal, secret });
    await Promise.race([followers.gather(PATIENCE_MS), stopped]);
    await followers.close({ ...END, code: 75 });
    expect(await stopped).toBe(75);
  });

  it('suggests CIRCLET_SECRET when no shared folder holds the secret', async () => {
    const secret = sharedSecret('/no/such/folder/.job-secret', false);
    expect(await follower(await freePort(), {}, { secret, timeoutMs: 0 })).toEqual(
      failure('CIRCLET_COORDINATOR_RENDEZVOUS', 'CIRCLET_SECRET'),
    );
  });
});

// Only Linux has further loopback addresses.
describe.runIf(process.platform === 'linux')('a task whose connection goes through a proxy', () => {
  const PROXY = '127.0.0.2';

  /** Forwards a port of another address to the leader. While it `swallows`, it loses all bytes without a word. */
  async function proxyFor(port: number) {
    const sockets = new Set<Socket>();
    const proxy = {
      swallows: false,
      cut(how: 'resetAndDestroy' | 'destroy') {
        sockets.forEach((socket) => socket[how]());
        sockets.clear();
        proxy.swallows = false;
      },
      /** The present connections pass nothing on any more, not even their end. */
      mute: () => sockets.forEach((socket) => socket.removeAllListeners('data').removeAllListeners('end')),
      close: () => void server.close(),
    };
    const server = createServer((near) => {
      const far = connect(port, '127.0.0.1');
      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        sockets.add(from);
        from.on('error', () => undefined).on('end', () => to.end());
        from.on('data', (bytes) => proxy.swallows || to.write(bytes));
      }
    });
    await once(server.listen(port, PROXY), 'listening');
    onTestFinished(proxy.close);
    return proxy;
  }

  /** Starts a job of two tasks whose workers are stand-ins. */
  async function startJob(coordinatorAddress = 'tcp://127.0.0.1:1') {
    const port = await freePort();
    const proxy = await proxyFor(port);
    const remote = { restart: vi.fn(), kill: vi.fn(), ended: () => Promise.resolve(), started: [], placeOf: vi.fn() };
    const start = vi
      .spyOn(workerProcesses, 'startWorkers')
      .mockImplementation(({ firstSlot }) => (firstSlot === 0 ? { ...remote, kill: vi.fn() } : remote));
    onTestFinished(() => start.mockRestore());
    const followers = await leader(port);
    const reporter = { ...eventReporter(() => undefined, Date.now), note: vi.fn() };
    const exit = follower(port, {}, { reporter }, PROXY);
    const warnings: string[] = [];
    await followers.gather(PATIENCE_MS, (text) => text.includes('not joined') || warnings.push(text));
    const handlers = { exited: vi.fn(), line: vi.fn() };
    const run = { threads: 1, token: null, hasTrained: () => true, taskTimeoutMs: () => PATIENCE_MS, release: vi.fn() };
    const options = { numWorkers: 2, verbose: true, coordinatorAddress };
    const workers = followers.group(undefined).startWorkers(options as never, handlers, run);
    await vi.waitUntil(() => start.mock.calls.length === 2, WAIT);
    // Node takes a reset that arrives together with data for a close, so no acknowledgement may still be under way.
    start.mock.calls[1]![1].line(1, 'started');
    await vi.waitUntil(() => handlers.line.mock.calls.length === 1, WAIT);
    handlers.line.mockClear();
    return {
      port,
      proxy,
      followers,
      exit,
      reporter,
      warnings,
      handlers,
      workers,
      remote,
      remoteHandlers: start.mock.calls[1]![1],
    };
  }

  it.each(['resetAndDestroy', 'destroy'] as const)('keeps its workers and each message through %s', async (how) => {
    const { proxy, followers, exit, handlers, workers, remote, remoteHandlers } = await startJob();
    const lines: [number, string][] = [];
    for (let round = 1; round <= 3; round++) {
      proxy.swallows = round !== 2;
      for (let count = 0; count < 50; count++) lines.push([1, `line ${lines.length}`]);
      lines.slice(-50).forEach((line) => remoteHandlers.line(...line));
      workers.restart(1);
      proxy.cut(how);
      await expect.poll(() => handlers.line.mock.calls, WAIT).toEqual(lines);
      await expect.poll(() => remote.restart.mock.calls.length, WAIT).toBe(round);
    }
    expect([handlers.exited.mock.calls, remote.kill.mock.calls]).toEqual([[], []]);
    // The job's last word arrives too.
    proxy.cut(how);
    await followers.close({ ...END, code: 7 });
    expect(await exit).toBe(7);
    expect([handlers.line.mock.calls, remote.restart.mock.calls.length]).toEqual([lines, 3]);
  });

  it('leaves a silent connection when its host has a new address', async () => {
    const { proxy, handlers, remoteHandlers } = await startJob();
    proxy.mute();
    remoteHandlers.line(1, 'from the old address');
    // The task asks a UDP socket whether its address still exists, and which one now leads to the leader.
    const { prototype } = UdpSocket;
    const bind = Reflect.get(prototype, 'bind') as (...all: unknown[]) => UdpSocket;
    using _gone = vi.spyOn(prototype, 'bind').mockImplementation(function (this: UdpSocket, ...all: unknown[]) {
      if (typeof all[1] !== 'string') return bind.apply(this, all);
      this.emit('error', Object.assign(new Error('bind EADDRNOTAVAIL'), { code: 'EADDRNOTAVAIL' }));
      return this;
    });
    using _card = vi.spyOn(os, 'networkInterfaces').mockReturnValue({ lo: [{ address: '127.0.0.2' } as never] });
    syncBuiltinESMExports();
    onTestFinished(syncBuiltinESMExports);
    using _moved = vi.spyOn(prototype, 'address').mockReturnValue({ address: '127.0.0.2', family: 'IPv4', port: 1 });
    await expect.poll(() => handlers.line.mock.calls, WAIT).toEqual([[1, 'from the old address']]);
  });

  it('and its leader give each other up long before the timeout if the other seems to have exited', async () => {
    const { proxy, exit, handlers, remote } = await startJob();
    proxy.close();
    proxy.cut('destroy');
    expect(await exit).toBe(75);
    expect(remote.kill).toHaveBeenCalled();
    await expect.poll(() => handlers.exited.mock.calls, WAIT).toMatchObject([[1, naming('lost'), true, []]]);
  });

  it('gives up on a leader that refuses it after a reset, and a new task soon takes its place', async () => {
    const { port, proxy, exit, handlers, workers } = await startJob();
    proxy.close();
    proxy.cut('resetAndDestroy');
    expect(await exit).toBe(75);
    expect(handlers.exited).not.toHaveBeenCalled();
    const now = performance.now.bind(performance);
    using _later = vi.spyOn(performance, 'now').mockImplementation(() => now() + 10_000);
    void follower(port, { host: 'new' });
    await expect.poll(() => workers.placeOf(1), WAIT).toEqual({ host: 'new', isLost: false });
    expect(handlers.exited).toHaveBeenCalledOnce();
  });

  it('keeps its rank from a duplicate that arrives during a reset', async () => {
    const { port, proxy, handlers, remoteHandlers } = await startJob();
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => void vi.useRealTimers());
    proxy.close();
    proxy.cut('resetAndDestroy');
    expect(await follower(port, { host: 'duplicate' }, { timeoutMs: -1 })).toEqual(refusal('already has a task 1'));
    await proxyFor(port);
    remoteHandlers.line(1, 'back');
    await expect.poll(() => handlers.line.mock.calls, WAIT).toEqual([[1, 'back']]);
    expect(handlers.exited).not.toHaveBeenCalled();
  });

  it('prints its workers’ lines itself once too many wait for the leader', async () => {
    const { proxy, reporter, handlers, remoteHandlers } = await startJob();
    proxy.swallows = true;
    reporter.note.mockClear();
    for (let count = 0; count < 100; count++) remoteHandlers.line(1, 'x'.repeat(2 ** 20));
    proxy.cut('resetAndDestroy');
    await expect.poll(() => handlers.line.mock.calls.length, WAIT).toBe(4);
    expect([reporter.note.mock.calls.length, handlers.exited.mock.calls]).toEqual([96, []]);
  });

  it('names NAT if the coordinator’s own address does not answer, also in the last words of its workers', async () => {
    const { warnings, handlers, remoteHandlers } = await startJob('tcp://127.0.0.3:1');
    await expect.poll(() => warnings, WAIT).toEqual([naming('NAT', PROXY, '127.0.0.3', '--network=host')]);
    remoteHandlers.exited(1, 'exited', false, [`error: no coordinator. ${FIREWALL_ADVICE}.`]);
    await expect.poll(() => handlers.exited.mock.calls[0]?.[3] as unknown, WAIT).toEqual([naming('NAT')]);
  });

  it('says nothing of NAT if that address answers too', async () => {
    const { proxy, warnings, handlers, remoteHandlers } = await startJob();
    // A new connection takes as long as the test of the address.
    proxy.cut('destroy');
    remoteHandlers.line(1, 'later');
    await expect.poll(() => handlers.line.mock.calls.length, WAIT).toBe(1);
    expect(warnings).toEqual([]);
  });
});

describe('the secret', () => {
  it('is removed from the environment, and must be long enough', () => {
    const environment = { CIRCLET_SECRET: SECRET };
    expect(takeSecret(environment)?.read()).toBe(SECRET);
    expect(environment).toEqual({});
    expect(takeSecret(environment)?.read(), 'in a second run of the process').toBe(SECRET);
    expect(() => takeSecret({ CIRCLET_SECRET: 'CHANGE-ME' })).toThrow(usageError('CIRCLET_SECRET', '16'));
  });

  it('passes through a private file, which outlasts a killed job but not one that ends', () => {
    const root = mkdtempSync(join(tmpdir(), 'circlet-secret-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const file = join(root, 'run/.job-secret');
    const reader = sharedSecret(file, false);
    expect(reader.read()).toBe(null);
    const killed = sharedSecret(file, true).read();
    expect([reader.read(), statSync(file).mode & 0o777]).toEqual([killed, 0o600]);
    const writer = sharedSecret(file, true);
    writer[Symbol.dispose]();
    expect([writer.read(), existsSync(file)]).toEqual([killed, false]);
  });
});
