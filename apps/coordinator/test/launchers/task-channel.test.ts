import { once } from 'node:events';
import { type AddressInfo, connect, createServer, Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { FollowerEnd, LeaderEnd, listenForTasks } from '../../src/cluster/launchers/task-channel.ts';
import { taskConnection, taskDialer } from '../../src/cluster/launchers/task-connection.ts';

const SECRET = 'the secret of this job';
const RESTART = { kind: 'restart', slot: 1 } as const;
const { signal: NEVER } = new AbortController();

afterEach(() => void vi.useRealTimers());

async function serverWith(onSocket: (socket: Socket) => void = () => undefined) {
  const server = createServer((socket) => onSocket(socket.on('error', () => undefined))).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return { server, port: (server.address() as AddressInfo).port };
}

async function dialPlainly(port: number): Promise<Socket> {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  return socket;
}

/** Connects a leader and a follower without encryption, so that each socket can be reset. The follower never returns. */
async function connectedEnds() {
  const { server, port } = await serverWith();
  const [[ofLeader], ofFollower] = (await Promise.all([once(server, 'connection'), dialPlainly(port)])) as [
    [Socket],
    Socket,
  ];
  const leader = new LeaderEnd('session');
  leader.accept(
    taskConnection(ofLeader, (line) => leader.receive(line)),
    { kind: 'offer', sequence: 0 },
  );
  const dial = vi.fn(() => new Promise<Socket>(() => undefined)).mockResolvedValueOnce(ofFollower);
  const follower = await new FollowerEnd('127.0.0.1', dial).open(NEVER);
  onTestFinished(() => [leader, follower].forEach((channel) => channel.end()));
  return { leader: { channel: leader, socket: ofLeader }, follower: { channel: follower, socket: ofFollower } };
}

interface End {
  readonly channel: LeaderEnd | FollowerEnd;
  readonly socket: Socket;
}

/** Breaks the connection, and returns how many seconds this end then waits. */
async function secondsAfter(breaking: () => unknown, { channel, socket }: End): Promise<number> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  breaking();
  await new Promise((resolve) => socket.once('close', resolve));
  let seconds = 0;
  for (; !channel.ended.aborted && seconds < 1_000; seconds++) vi.advanceTimersByTime(1_000);
  return seconds;
}

describe('a leader', () => {
  it('soon gives up on a follower that resets with unread input, as one does that dies', async () => {
    const { leader, follower } = await connectedEnds();
    follower.socket.pause();
    leader.channel.send(RESTART);
    expect(await secondsAfter(() => follower.socket.resetAndDestroy(), leader)).toBe(10);
  });

  it('waits through an outage after a reset if the follower has read everything', async () => {
    const { leader, follower } = await connectedEnds();
    leader.channel.setTimeout(130_000);
    leader.channel.send(RESTART);
    await once(leader.socket, 'data');
    expect(await secondsAfter(() => follower.socket.resetAndDestroy(), leader)).toBe(130);
  });

  it('keeps the place of a follower for 10 s after a reset', async () => {
    const { leader, follower } = await connectedEnds();
    vi.useFakeTimers({ toFake: ['performance'] });
    const isOverdueAfter = (ms: number): boolean => vi.advanceTimersByTime(ms) && leader.channel.isOverdue;
    expect(isOverdueAfter(60_000)).toBe(false);
    follower.socket.resetAndDestroy();
    await new Promise((resolve) => leader.socket.once('close', resolve));
    expect([isOverdueAfter(10_000), isOverdueAfter(1)]).toEqual([false, true]);
  });

  it('acknowledges a long run of lines, so that the follower can drop them', async () => {
    const { follower } = await connectedEnds();
    for (let count = 0; count < 64; count++) follower.channel.send({ kind: 'line', slot: 1, text: 'x'.repeat(70_000) });
    expect(follower.channel.hasBacklog).toBe(true);
    await expect.poll(() => follower.channel.hasBacklog).toBe(false);
  });

  it('hangs up on a line that was cut off', async () => {
    const { leader, follower } = await connectedEnds();
    expect(await secondsAfter(() => follower.socket.write('{"kind":\n'), leader)).toBe(2);
  });
});

describe.each(['leader', 'follower'] as const)('a %s', (role) => {
  const timeout = Object.assign(new Error('TCP has given up'), { code: 'EHOSTUNREACH' });

  it.each<[string, (own: Socket, other: Socket) => unknown, number]>([
    ['a reset, before the run has set its timeout', (_own, other) => other.resetAndDestroy(), 600],
    ['a close, by which its peer has most likely exited', (_own, other) => other.destroy(), 2],
    ['a timeout of TCP, which was its whole patience', (own) => own.destroy(timeout), 0],
  ])('waits after %s', async (_what, breaking, seconds) => {
    const ends = await connectedEnds();
    const other = ends[role === 'leader' ? 'follower' : 'leader'];
    expect(await secondsAfter(() => breaking(ends[role].socket, other.socket), ends[role])).toBe(seconds);
  });

  it('has TCP watch each connection for silence', async () => {
    using setKeepAlive = vi.spyOn(Socket.prototype, 'setKeepAlive');
    const { socket } = (await connectedEnds())[role];
    expect(setKeepAlive.mock.contexts).toContain(socket);
  });

  it('closes at once if its peer answers, and after 5 s if it does not', async () => {
    const [answered, unanswered] = [await connectedEnds(), await connectedEnds()];
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    await answered[role].channel.close();
    unanswered[role === 'leader' ? 'follower' : 'leader'].socket.pause();
    const { channel, socket } = unanswered[role];
    using unref = vi.spyOn(socket, 'unref');
    void channel.close();
    await vi.advanceTimersByTimeAsync(4_999);
    expect(channel.ended.aborted).toBe(false);
    await vi.advanceTimersByTimeAsync(1);
    expect([channel.ended.aborted, socket.writableEnded, unref.mock.calls.length]).toEqual([true, true, 1]);
  });
});

describe('a follower', () => {
  it('gives up after its timeout if each connection is reset after its handshake', async () => {
    const { port } = await serverWith((socket) => socket.once('data', () => socket.resetAndDestroy()));
    const channel = await new FollowerEnd('127.0.0.1', () => dialPlainly(port)).open(NEVER);
    onTestFinished(() => channel.end());
    channel.setTimeout(500);
    channel.send(RESTART);
    await expect.poll(() => channel.ended.aborted).toBe(true);
  });

  it('outlasts a leader that refuses it for 2 s, and no longer', async () => {
    const { port } = await serverWith((socket) => socket.once('data', () => socket.resetAndDestroy()));
    vi.useFakeTimers({ toFake: ['performance'] });
    vi.advanceTimersByTime(60_000);
    const refuse = (): Promise<Socket> => {
      vi.advanceTimersByTime(900);
      return Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }));
    };
    const dial = vi.fn(refuse).mockImplementationOnce(() => dialPlainly(port));
    const channel = await new FollowerEnd('127.0.0.1', dial).open(NEVER);
    channel.send(RESTART);
    await once(channel.ended, 'abort');
    expect(dial).toHaveBeenCalledTimes(1 + 3);
  });

  it('is not ended by a refusal at another address than its leader’s', async () => {
    const { port } = await serverWith((socket) => socket.once('data', () => socket.resetAndDestroy()));
    vi.useFakeTimers({ toFake: ['performance'] });
    const dial = vi.fn((): Promise<Socket> => {
      vi.advanceTimersByTime(3_000);
      return Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }));
    });
    dial.mockImplementationOnce(() => dialPlainly(port));
    const channel = await new FollowerEnd('127.0.0.1', dial).open(NEVER);
    onTestFinished(() => channel.end());
    channel.remoteHost = '127.0.0.2';
    channel.send(RESTART);
    await expect.poll(() => dial.mock.calls.length).toBeGreaterThan(2);
  });

  it('limits both parts of a handshake, but not the connection, and closes a socket that it gives up', async () => {
    using setTimeout = vi.spyOn(Socket.prototype, 'setTimeout');
    const { server, port } = await serverWith((socket) => socket.resume());
    const cancel = new AbortController();
    const dialing = taskDialer(port, SECRET)('127.0.0.1', 60_000, cancel.signal);
    const [accepted] = (await once(server, 'connection')) as [Socket];
    await once(accepted, 'data');
    const isOwn = (index: number): boolean => (setTimeout.mock.contexts[index] as Socket).remotePort === port;
    expect(setTimeout.mock.calls.flatMap(([ms], index) => (isOwn(index) ? ms : []))).toEqual([60_000, 30_000]);
    cancel.abort();
    await Promise.all([expect(dialing).rejects.toThrow(), once(accepted, 'close')]);

    const silent = taskDialer(port, SECRET)('127.0.0.1', 60_000, NEVER);
    (setTimeout.mock.contexts.at(-1) as Socket).emit('timeout');
    await expect(silent).rejects.toThrow('timed out');
    expect((await (await rendezvous()).dial()).timeout).toBe(0);
  });
});

async function rendezvous() {
  const { server, port } = await serverWith();
  await once(server.close(), 'close');
  const channels: LeaderEnd[] = [];
  const task = { launcher: 'test', rank: 0, size: 2, host: '127.0.0.1', ports: [port], job: 'a' };
  const stop = await listenForTasks(task, SECRET, (channel) => channels.push(channel));
  onTestFinished(stop);
  const dial = async (first?: object): Promise<Socket> => {
    const socket = await taskDialer(port, SECRET)('127.0.0.1', 60_000, NEVER);
    onTestFinished(() => void socket.destroy());
    if (first !== undefined) socket.write(`${JSON.stringify(first)}\n`);
    return socket;
  };
  return { port, channels, dial, stop };
}

describe('the listener', () => {
  const answerOn = async (input: Socket): Promise<unknown> =>
    JSON.parse((await once(createInterface({ input }), 'line'))[0] as string);

  it('resumes a channel in place of its old connection, and forgets it once it has ended', async () => {
    const { channels, dial } = await rendezvous();
    const old = await dial({ ...RESTART, session: 'one', sequence: 1 });
    await expect.poll(() => channels).toHaveLength(1);
    const closed = once(old.resume(), 'close');
    expect(await answerOn(await dial({ kind: 'heard', session: 'one' }))).toMatchObject({ kind: 'heard', heard: 1 });
    await closed;
    channels[0]?.end();
    expect(await answerOn(await dial({ kind: 'heard', session: 'one' }))).toEqual({ kind: 'bye' });
    expect(channels).toHaveLength(1);
  });

  it('does not take the offer that a follower resends while it is turned away for a new task', async () => {
    const { port, channels } = await rendezvous();
    const { port: lost } = await serverWith((socket) => socket.once('data', () => socket.resetAndDestroy()));
    const dial = vi.fn(taskDialer(port, SECRET)).mockImplementationOnce(() => dialPlainly(lost));
    const follower = await new FollowerEnd('127.0.0.1', dial).open(NEVER);
    follower.send({ kind: 'offer' } as never);
    await once(follower.ended, 'abort');
    const second = (await dial.mock.results[1]?.value) as Socket;
    if (!second.closed) await once(second, 'close');
    // A later task shows that the listener has read all that came before.
    (await new FollowerEnd('127.0.0.1', dial).open(NEVER)).send(RESTART);
    const firstOf = async (channel: LeaderEnd): Promise<unknown> =>
      (await channel[Symbol.asyncIterator]().next()).value;
    expect(await firstOf(await vi.waitUntil(() => channels[0], 60_000))).toEqual(RESTART);
    await channels[0]?.close();
  });

  it('keeps tasks without a session apart, and does not wait for one to return', async () => {
    const { channels, dial } = await rendezvous();
    const first = await dial(RESTART);
    await expect.poll(() => channels).toHaveLength(1);
    await dial(RESTART);
    await expect.poll(() => channels).toHaveLength(2);
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    first.destroy();
    await once(channels[0]!.ended, 'abort');
    expect(channels[1]?.ended.aborted).toBe(false);
  });

  it('hangs up on a handshake that times out, is not kept alive by one, and frees its port', async () => {
    using setTimeout = vi.spyOn(Socket.prototype, 'setTimeout');
    using unref = vi.spyOn(Socket.prototype, 'unref');
    const { port, stop } = await rendezvous();
    const stranger = (await dialPlainly(port)).resume();
    const isAccepted = (socket: unknown): boolean => (socket as Socket).localPort === port;
    const accepted = (await vi.waitUntil(() => setTimeout.mock.contexts.find(isAccepted), 60_000)) as Socket;
    expect([accepted.timeout, unref.mock.contexts.some(isAccepted)]).toEqual([30_000, true]);
    accepted.emit('timeout');
    await once(stranger, 'close');
    stop();
    await expect(dialPlainly(port)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  });
});
