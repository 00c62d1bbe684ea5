import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { readLines, ResumableChannel } from '../../src/cluster/launchers/resumable-channel.ts';

/** Connects the channels of a leader and a task. The task does not connect again. */
async function connectedEnds() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const ofTask = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[ofLeader]] = (await Promise.all([once(server, 'connection'), once(ofTask, 'connect')])) as [[Socket], []];
  server.close();
  const endAt = (socket: Socket, onBreak: (() => void) | null) => {
    const channel = new ResumableChannel('session');
    channel.onBreak = onBreak;
    channel.attach(socket);
    channel.setTimeout(130_000);
    readLines(socket, (line) => channel.receive(line));
    onTestFinished(() => channel.end());
    return { channel, socket };
  };
  onTestFinished(() => void vi.useRealTimers());
  return { leader: endAt(ofLeader, null), task: endAt(ofTask, () => undefined) };
}

type End = Awaited<ReturnType<typeof connectedEnds>>['leader'];

/** Resets the connection at one end, and returns how many seconds the other end then waits. */
async function secondsAfterReset(resetting: End, { channel, socket }: End): Promise<number> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  resetting.socket.resetAndDestroy();
  await new Promise((resolve) => socket.once('close', resolve));
  let seconds = 0;
  for (; !channel.ended.aborted && seconds < 600; seconds++) vi.advanceTimersByTime(1_000);
  return seconds;
}

it('a leader soon gives up on a task that resets with unread input, as one does that dies', async () => {
  const { leader, task } = await connectedEnds();
  task.socket.pause();
  leader.channel.send({ kind: 'restart' });
  expect(await secondsAfterReset(task, leader)).toBe(10);
});

it('a leader waits through an outage after a reset if the task has read everything', async () => {
  const { leader, task } = await connectedEnds();
  leader.channel.send({ kind: 'restart' });
  await once(leader.socket, 'data', { signal: AbortSignal.timeout(10_000) });
  expect(await secondsAfterReset(task, leader)).toBe(130);
});

it('a task waits through an outage after any reset, because a dead leader refuses its next connection', async () => {
  const { leader, task } = await connectedEnds();
  task.channel.send({ kind: 'line' });
  expect(await secondsAfterReset(leader, task)).toBe(130);
});
