import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ChannelEnd } from '../src/channel-end.ts';
import { DialingEnd, dialHost } from '../src/dialing-end.ts';
import * as addresses from '../src/host-addresses.ts';

const MIB = 2 ** 20;
const PATIENCE_MS = 3_000;

vi.mock('node:timers/promises', () => ({
  setTimeout: (delayMs: number) => new Promise((resolve) => setTimeout(resolve, delayMs)),
}));
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers().restoreAllMocks());

function connection() {
  const closing = new AbortController();
  const sent: string[] = [];
  const send = (bytes: Uint8Array): void => void sent.push(Buffer.from(bytes.subarray(0, 8)).toString());
  return { sent, send, closed: closing.signal, close: () => closing.abort() };
}

type Connection = ReturnType<typeof connection>;
const numbered = (sequence: number): Buffer => Buffer.from(String(sequence));

function openEnd(patienceMs = PATIENCE_MS) {
  const gaveUp = vi.fn();
  const end = new ChannelEnd<Connection>({ patienceMs: () => patienceMs, gaveUp });
  const attach = (): Connection => {
    const next = connection();
    end.attach(next);
    return next;
  };
  const first = attach();
  end.resume();
  return { end, first, attach, gaveUp };
}

describe('an end of a channel', () => {
  it('resends what is unacknowledged once the peer answers, and nothing else twice', () => {
    const { end, first, attach } = openEnd();
    for (let count = 0; count < 2; count++) end.sendReliably(numbered);
    first.close();
    end.sendOnce(Buffer.from('away'));
    end.sendReliably(numbered);
    const unanswered = attach();
    end.sendOnce(Buffer.from('lost'));
    unanswered.close();
    const second = attach();
    end.sendOnce(Buffer.from('once'));
    end.sendReliably(numbered);
    end.acknowledge(1);
    expect(second.sent).toEqual([]);
    for (let count = 0; count < 2; count++) end.resume();
    const third = attach();
    end.resume();
    expect([first, unanswered, second, third].map(({ sent }) => sent.join())).toEqual([
      '1,2',
      '',
      '2,3,once,4',
      '2,3,4',
    ]);
  });

  it('counts its patience from the first break, however many handshakes succeed', () => {
    const { end, first, attach, gaveUp } = openEnd();
    first.close();
    for (let count = 1; count < 30; count++) {
      vi.advanceTimersByTime(100);
      attach().close();
    }
    const last = attach();
    expect(end.ended.aborted).toBe(false);
    vi.advanceTimersByTime(100);
    expect([end.ended.aborted, last.closed.aborted, gaveUp.mock.calls]).toEqual([true, true, [[PATIENCE_MS]]]);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('has its whole patience again once the peer has answered', () => {
    const { end, first, attach } = openEnd();
    first.close();
    vi.advanceTimersByTime(PATIENCE_MS - 1);
    const second = attach();
    end.resume();
    second.close();
    vi.advanceTimersByTime(PATIENCE_MS - 1);
    expect(end.ended.aborted).toBe(false);
    vi.advanceTimersByTime(1);
    expect(end.ended.aborted).toBe(true);
  });

  it('closes a replaced connection when the peer answers on the new one, which is no break', () => {
    const { end, first, attach } = openEnd(0);
    const second = attach();
    expect(first.closed.aborted).toBe(false);
    end.resume();
    expect([first.closed.aborted, end.stage]).toEqual([true, 'open']);
    second.close();
    expect(end.ended.aborted).toBe(true);
  });

  it('does not keep its process alive while it waits', () => {
    using setTimer = vi.spyOn(globalThis, 'setTimeout');
    openEnd().first.close();
    expect((setTimer.mock.results[0]?.value as NodeJS.Timeout).hasRef()).toBe(false);
  });

  it('keeps no timer and no message once it has ended', () => {
    const { end, first, gaveUp } = openEnd();
    first.close();
    end.end();
    end.sendReliably(numbered);
    expect([vi.getTimerCount(), end.hasUnacknowledged, gaveUp.mock.calls]).toEqual([0, false, []]);
  });

  it('gives up on a peer that leaves 64 MiB unacknowledged, but not on one that acknowledges them', () => {
    const { end, gaveUp } = openEnd();
    const bytes = Buffer.alloc(MIB);
    const send = (numMessages: number): boolean[] => {
      for (let count = 0; count < numMessages; count++) end.sendReliably(() => bytes);
      return [end.hasBacklog, end.ended.aborted];
    };
    expect([send(4), send(1), send(59)].join(' ')).toBe('false,false true,false true,false');
    end.acknowledge(64);
    expect([send(0), send(64), send(1)].join(' ')).toBe('false,false true,false true,true');
    expect(gaveUp).toHaveBeenCalledOnce();
  });

  it('queues only a few MiB of the messages that may be lost', () => {
    const { end, attach } = openEnd();
    const second = attach();
    for (let count = 0; count < 100; count++) end.sendOnce(Buffer.alloc(MIB));
    end.resume();
    expect([second.sent.length, end.hasBacklog]).toEqual([5, false]);
  });
});

describe('the end that dials', () => {
  const addressesOf = vi.fn<typeof addresses.addressesOf>();
  beforeEach(() => {
    vi.spyOn(addresses, 'addressesOf').mockImplementation(addressesOf.mockReset().mockResolvedValue(['a']));
    vi.spyOn(addresses, 'refreshAddresses').mockReturnValue();
    vi.spyOn(addresses, 'checkRoute').mockResolvedValue('');
    vi.spyOn(addresses, 'untilMoved').mockReturnValue(new Promise(() => undefined));
  });

  function dialingEnd(dial: () => Promise<Connection>, greet: (opened: Connection) => void = () => undefined) {
    const handlers = { dial: vi.fn(dial), greet: vi.fn(greet), patienceMs: () => PATIENCE_MS };
    const end = new DialingEnd('host', handlers);
    onTestFinished(() => end.end());
    void end.keepDialing();
    return { end, ...handlers };
  }

  it('pauses between connections that break after their handshake, and stops after its patience', async () => {
    const { end, dial } = dialingEnd(
      () => Promise.resolve(connection()),
      (opened) => opened.close(),
    );
    await vi.advanceTimersByTimeAsync(5 * PATIENCE_MS);
    expect([end.ended.aborted, dial.mock.calls.length, vi.getTimerCount()]).toEqual([true, 30, 0]);
  });

  it.each([
    ['an address that refuses it', () => Promise.resolve(['a']), 30],
    ['a name server that fails', () => Promise.reject(new Error('EAI_AGAIN')), 3],
  ])('pauses between its attempts at %s', async (_what, lookUp, numAttempts) => {
    addressesOf.mockImplementation(lookUp);
    dialingEnd(() => Promise.reject(new Error('refused')));
    await vi.advanceTimersByTimeAsync(2_950);
    expect(addressesOf).toHaveBeenCalledTimes(numAttempts);
  });

  it('dials only once if its old connection breaks while it replaces it', async () => {
    const { end, dial } = dialingEnd(() => Promise.resolve(connection()));
    await vi.advanceTimersByTimeAsync(1);
    end.replaceConnection();
    end.connection?.close();
    await vi.advanceTimersByTimeAsync(1_000);
    expect([dial.mock.calls.length, end.stage]).toEqual([2, 'returning']);
  });

  it('closes a connection that opens after the channel has ended', async () => {
    const late = connection();
    const { end, greet } = dialingEnd(() => new Promise((resolve) => setTimeout(resolve, 50, late)));
    await vi.advanceTimersByTimeAsync(10);
    end.end();
    await vi.advanceTimersByTimeAsync(50);
    expect([late.closed.aborted, greet.mock.calls]).toEqual([true, []]);
  });

  it.each([
    [1, 4_000],
    [2, 2_000],
    [8, 1_000],
  ])('gives each of %i addresses %i ms, which reaches a distant host', async (numAddresses, connectMs) => {
    const all = Array.from({ length: numAddresses }, (_, index) => `address ${index}`);
    addressesOf.mockResolvedValue(all);
    const dial = vi.fn(() => Promise.reject(new Error('silent')));
    const { signal } = new AbortController();
    await expect(dialHost('host', dial, signal)).rejects.toMatchObject({ errors: { length: numAddresses } });
    expect(dial.mock.calls).toEqual(all.map((address) => [address, connectMs, signal]));
  });

  it('does not dial while its link is down, and watches its address only while a connection lasts', async () => {
    vi.mocked(addresses.checkRoute).mockRejectedValueOnce(new Error('down')).mockResolvedValue('own');
    const opened = connection();
    const { dial } = dialingEnd(() => Promise.resolve(opened));
    await vi.advanceTimersByTimeAsync(50);
    expect(dial).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(100);
    expect(vi.mocked(addresses.untilMoved).mock.calls[0]?.[2]).toBe(opened.closed);
  });

  it('cancels the attempt that is under way when the channel ends', async () => {
    const { end, dial } = dialingEnd(() => new Promise(() => undefined));
    await vi.advanceTimersByTimeAsync(1);
    end.end();
    expect(dial.mock.calls).toMatchObject([['a', 4_000, { aborted: true }]]);
  });

  it('tries no further address once it is cancelled', async () => {
    addressesOf.mockResolvedValue(['a', 'b']);
    const cancel = new AbortController();
    const dial = vi.fn(() => Promise.reject(new Error(String(cancel.abort()))));
    await expect(dialHost('host', dial, cancel.signal)).rejects.toThrow();
    expect(dial).toHaveBeenCalledOnce();
  });
});
