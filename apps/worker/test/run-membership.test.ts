import { once } from 'node:events';
import { expect, it, vi } from 'vitest';
import { type GenerationWork, runMembership } from '../src/elastic/run-membership.ts';

it.each([
  ['ends the generation', 'during', [{ generation: 1, rank: -1 }]],
  ['goes on if the coordinator has asked for the step despite the stop', 'before', []],
])('a worker that gives up a step %s', async (_what, stopMoment, suspects) => {
  let receive: (message: object) => void = () => undefined;
  const ended = new AbortController();
  const link = {
    send: vi.fn(),
    onMembership: (listener: typeof receive) => (receive = listener),
    onComeBack: vi.fn(),
    ended: ended.signal,
    stopRequested: stopMoment === 'before',
  };
  const abort = vi.fn();
  const begin = (_prepare: unknown, signal: AbortSignal): GenerationWork => ({
    form: () => Promise.resolve({} as never),
    async train(_readRequests, giveUp) {
      const aborted = once(signal, 'abort');
      link.stopRequested = true;
      giveUp();
      await aborted;
      throw signal.reason;
    },
    abort,
    close: () => Promise.resolve(),
  });
  const prepareAvailable = () => Promise.resolve(null);
  const running = runMembership({ link, begin, prepareAvailable, leave: new AbortController().signal } as never);
  const sent = (kind: string) => link.send.mock.calls.filter(([own]) => own === kind).map(([, body]) => body as object);

  receive({ kind: 'prepare', body: { generation: 1 } });
  await expect.poll(() => sent('ready'), { timeout: 60_000 }).toHaveLength(1);
  receive({ kind: 'commit', body: { generation: 1 } });
  expect(sent('suspect')).toMatchObject(suspects);
  expect(abort).toHaveBeenCalledTimes(suspects.length);

  ended.abort(new Error('over'));
  await expect(running).rejects.toThrow('over');
});

it('a worker whose sockets have a former address ends the generation at once', async () => {
  const ended = new AbortController();
  const onMembership = (receive: (message: object) => void): void =>
    queueMicrotask(() => receive({ kind: 'prepare', body: { generation: 1 } }));
  const link = { send: vi.fn(), onMembership, onComeBack: vi.fn(), ended: ended.signal };
  const begin = (_prepare: unknown, signal: AbortSignal, onBroken: (reason: string) => void): object => {
    setImmediate(onBroken, 'moved');
    return { form: () => once(signal, 'abort'), abort: vi.fn(), close: vi.fn() };
  };
  const prepareAvailable = () => Promise.resolve(null);
  const running = runMembership({ link, begin, prepareAvailable, leave: new AbortController().signal } as never);
  await expect
    .poll(() => link.send.mock.calls, { timeout: 60_000 })
    .toEqual([['suspect', { generation: 1, rank: -1, reason: 'moved' }]]);
  ended.abort(new Error('over'));
  await expect(running).rejects.toThrow('over');
});

it.each([
  ['closes it when the generation is abandoned', 'abandon', 1],
  ['closes it when the control connection ends', 'end', 1],
  ['keeps it while it fails, so that the coordinator hears the cause first', 'fail', 0],
])('a worker that has a process group %s', async (_what, event, numCloses) => {
  let receive: (message: object) => void = () => undefined;
  const [ended, close] = [new AbortController(), vi.fn()];
  const onMembership = (listener: typeof receive) => (receive = listener);
  const link = { send: vi.fn(), onMembership, onComeBack: vi.fn(), ended: ended.signal };
  const begin = (_prepare: unknown, signal: AbortSignal): object => ({
    form: () => (event === 'fail' ? Promise.reject(new Error('over')) : once(signal, 'abort')),
    abort: vi.fn(),
    close,
  });
  const prepareAvailable = vi.fn(() => Promise.resolve(null));
  const { signal: leave } = new AbortController();
  const running = runMembership({ link, begin, prepareAvailable, leave, onFailure: vi.fn() } as never);
  receive({ kind: 'prepare', body: { generation: 1 } });
  if (event === 'abandon') {
    receive({ kind: 'abandon', body: { generation: 1, reason: 'a rank was lost' } });
    await expect.poll(() => prepareAvailable, { timeout: 60_000 }).toHaveBeenCalledTimes(2);
  }
  if (event !== 'fail') ended.abort(new Error('over'));
  await expect(running).rejects.toThrow('over');
  expect(close).toHaveBeenCalledTimes(numCloses);
});
