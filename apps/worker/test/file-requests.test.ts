import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ControlLink } from '../src/control/control-link.ts';
import { fileRequests } from '../src/control/file-requests.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] }));
afterEach(() => void vi.useRealTimers());

function requests() {
  const ending = new AbortController();
  const link = {
    ended: ending.signal,
    send: vi.fn(),
    onFileAnswer: vi.fn<ControlLink['onFileAnswer']>(),
    onReconnected: vi.fn<ControlLink['onReconnected']>(),
  };
  const onWaiting = vi.fn();
  const request = fileRequests(link, onWaiting);
  return {
    ending,
    onWaiting,
    list: () => request({ operation: 'list' }),
    answer: (id: number) => link.onFileAnswer.mock.calls[0]?.[0]({ id, steps: [id] } as never),
    reconnect: () => link.onReconnected.mock.calls[0]?.[0](),
    sentIds: () => link.send.mock.calls.map(([, { id }]) => id as number),
  };
}

it('sends only the unanswered requests again after a reconnection, in their order', async () => {
  const { list, answer, reconnect, sentIds } = requests();
  const [, second] = [list(), list(), list()];
  answer(2);
  reconnect();
  expect([await second, sentIds()]).toEqual([{ steps: [2] }, [1, 2, 3, 1, 3]]);
});

it('reports each second of waiting with one timer, which it has only while a request is unanswered', () => {
  const { list, answer, onWaiting } = requests();
  for (const round of [1, 2]) {
    void Promise.all([list(), list()]);
    vi.advanceTimersByTime(3_000);
    answer(2 * round - 1);
    answer(2 * round);
    vi.advanceTimersByTime(3_000);
    expect([onWaiting.mock.calls.length, vi.getTimerCount()]).toEqual([3 * round, 0]);
  }
});

it('fails the unanswered requests and all later ones when the link ends', async () => {
  const { list, ending } = requests();
  const earlier = list();
  ending.abort(new Error('the coordinator is gone'));
  await expect(earlier).rejects.toBe(ending.signal.reason);
  await expect(list()).rejects.toBe(ending.signal.reason);
  vi.advanceTimersByTime(1_000);
  expect(vi.getTimerCount()).toBe(0);
});

it('does not keep the process alive with its timer', () => {
  using setInterval = vi.spyOn(globalThis, 'setInterval');
  void requests().list();
  expect((setInterval.mock.results[0]?.value as NodeJS.Timeout).hasRef()).toBe(false);
});
