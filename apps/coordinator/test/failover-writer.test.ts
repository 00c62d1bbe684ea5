import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writesDone } from '@circlet/common/internal';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { readState, stateFile } from '../src/cluster/failover/state-file.ts';
import { failoverWriter, type FailoverWriterDependencies } from '../src/cluster/job/failover-writer.ts';
import { driveMembership } from '../src/cluster/job/membership-driver.ts';
import { initialState } from '../src/cluster/membership/state.ts';
import { settingsOf } from './support/membership-events.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'circlet-writer-'));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(folder, { recursive: true });
});

/** Lets workers join a coordinator, and checks at each message that its receiver is in the state on disk. */
async function joined(numWorkers: number, stall?: Promise<void>) {
  const settings = settingsOf(1_024);
  const { circletVersion } = settings;
  const file = stateFile(folder, 1, circletVersion, expect.fail);
  const write = vi.spyOn(file, 'write');
  const sent: string[] = [];
  const superseded = vi.fn();
  const writer = failoverWriter({
    ...{ file, superseded, job: {}, observer: {}, flushLogs: () => stall },
    workers: () => ({ started: [] }),
    send(to: string, kind: string) {
      expect(readState(folder, circletVersion).state.membership.members.map(({ id }) => id)).toContain(to);
      sent.push(`${kind} ${to}`);
    },
  } as unknown as FailoverWriterDependencies);
  const ignore = (): void => undefined;
  const driver = driveMembership(initialState(settings), {
    ...{ send: writer.send, keep: writer.save },
    ...{ log: ignore, record: ignore, account: ignore, restart: ignore, begin: ignore, changed: ignore },
  });
  const ids = Array.from({ length: numWorkers }, (_, index) => `w${index}`);
  for (const id of ids) {
    const body = { circletVersion, host: id, pid: 1, slot: -1, instance: id };
    driver.dispatch({ kind: 'message', id, nowMs: 0, message: { kind: 'join', body } });
    await new Promise(setImmediate);
    if (stall === undefined) await writesDone(folder);
  }
  return { writer, driver, write, sent, superseded, circletVersion, welcomes: ids.map((id) => `welcome ${id}`) };
}

it('writes once for many joins of a large run, and welcomes no worker before that', async () => {
  const { write, sent, welcomes } = await joined(100);
  expect(sent).toEqual(welcomes.slice(0, 64));
  vi.runAllTimers();
  await writesDone(folder);
  expect(sent).toEqual(welcomes);
  expect(write).toHaveBeenCalledTimes(65);
});

it('writes the end of a run at once, and keeps the order of the messages', async () => {
  const { driver, sent, welcomes } = await joined(66);
  driver.dispatch({ kind: 'stop', reason: 'a test', nowMs: 0 });
  await writesDone(folder);
  expect(driver.state.phase).toBe('ended');
  expect(sent.slice(0, 66)).toEqual(welcomes);
  expect(sent.length).toBe(2 * 66);
});

it('drops the waiting messages if another coordinator has taken over', async () => {
  const { sent, superseded, circletVersion } = await joined(66);
  await stateFile(folder, 2, circletVersion, expect.fail).write(readState(folder, circletVersion).state);
  vi.runAllTimers();
  await writesDone(folder);
  expect(superseded).toHaveBeenCalledOnce();
  expect(sent).toHaveLength(64);
});

it('goes on while the disk stalls, and holds its messages until one more write has covered them all', async () => {
  let resume = (): void => undefined;
  const { writer, write, sent, welcomes } = await joined(5, new Promise((resolve) => (resume = resolve)));
  vi.advanceTimersByTime(9_000);
  expect([sent, writer.heldMs() >= 9_000]).toEqual([[], true]);
  resume();
  await writesDone(folder);
  expect([sent, writer.heldMs(), write.mock.calls.length]).toEqual([welcomes, 0, 2]);
});

it('acknowledges a message once, and only when the state that has it is on disk', async () => {
  const { writer, driver, write, sent } = await joined(1);
  const state = { ...driver.state, members: driver.state.members.map((member) => ({ ...member, heard: 3 })) };
  write.mockResolvedValueOnce(false);
  const counts: number[] = [];
  for (let tick = 0; tick < 3; tick++) {
    writer.acknowledge(state);
    await writesDone(folder);
    counts.push(sent.filter((message) => message === 'heard w0').length);
  }
  expect(counts).toEqual([0, 1, 1]);
});
